// The things around the records, through moves and failovers: ids, ACLs, groups, settings and the status.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <set>
#include <string>

#include "mirror/groups.hpp"
#include "moldau/client/transaction.hpp"
#include "tests/cluster/mirror/sites.hpp"

namespace moldau::mirror {
namespace {

using backup::read_acl;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::UnorderedElementsAre;

class MirrorHandover : public ::testing::Test {
 protected:
  using writing = backup::cluster_client::writing;

  void start(std::size_t brokers = 1, const std::string& properties = {}) {
    sites.emplace(world, brokers, backup::authorizer_properties + properties);
    orders_id = east().create("orders", 1);
    east().create("payments", 1);
  }
  void TearDown() override {
    open.reset();
    if (slow) must(sites->time.wait(slow->close()));
  }
  backup::cluster_client& east() { return *sites->east.client; }
  backup::cluster_client& west() { return *sites->west.client; }
  result<void> mirror_once(scope copied = {}) {
    return sites->mirror_once(sites->east, sites->west, {.copied = std::move(copied)});
  }
  promotion_report promote(std::vector<std::string> topics = {}) {
    return must(sites->promote(&sites->east, sites->west, {.topics = std::move(topics), .wait_ms = 10'000}));
  }
  topic_status status_of(const std::string& topic) { return sites->status_of(sites->west).topics.at(topic); }
  void begin_transaction() {
    slow.emplace(must(client::producer::make(
        {.client = east().options(), .transactional_id = "slow", .transaction_timeout_ms = 600'000})));
    must(must(sites->time.wait(slow->init_transactions().nested())));
    open.emplace(must(slow->begin_transaction()));
  }
  /// Without the batches in memory, fetches get ranges of files.
  void restart(simulated_site& site) { static_cast<void>(sites->snapshot(site)); }

  const topic_partition orders{"orders", partition_id(0)};
  const topic_partition payments{"payments", partition_id(0)};
  testing::sim::simulator world{1};
  std::optional<two_sites> sites;
  topic_id orders_id;
  std::optional<client::producer> slow;
  std::optional<client::transaction> open;
};

TEST_F(MirrorHandover, ConsumersGetNoBatchWithoutRecords) {
  start();
  east().write(orders, {{"a", "1"}}, writing::committed);
  for (int i = 0; i < 3; ++i) {
    east().write(orders, {{"b", "aborted"}}, writing::aborted);
    must(mirror_once());
  }
  EXPECT_FALSE(west().serves_empty_batches(orders));
  promote();
  // A copy of an older release has no origin.
  west().all(west().admin().alter_configs(
      {{{.name = "orders"}, {{"moldau.origin", client::config_change::operation::remove}}}}));
  restart(sites->west);
  EXPECT_FALSE(west().serves_empty_batches(orders));
  EXPECT_EQ(west().read(orders), east().read(orders));

  // After the way back, placeholders follow the topic's own batches.
  must(sites->rejoin(sites->west, sites->east, false));
  for (int i = 0; i < 2; ++i) {
    west().write(orders, {{"c", "aborted"}}, writing::aborted);
    must(sites->mirror_once(sites->west, sites->east));
  }
  must(sites->promote(&sites->west, sites->east));
  restart(sites->east);
  EXPECT_FALSE(east().serves_empty_batches(orders));
}

TEST_F(MirrorHandover, LargeCopiesAreReadWholeFromFiles) {
  start();
  for (int i = 0; i < 6; ++i) {
    east().write(orders, {{"a", std::string(400'000, 'x')}}, i == 4 ? writing::aborted : writing::committed);
    if (i >= 3) must(mirror_once());
  }
  restart(sites->west);
  backup::batch_client reader(west().options(), sites->time);
  backup::read_position at;
  std::vector<std::byte> batches;
  const offset end(east().end_of(orders));
  while (at.next < end) must(backup::take_committed(must(reader.fetch(orders, at.next, 8 << 20)), at, end, batches));
  EXPECT_EQ(batches.size() / 400'000, 5U);
  EXPECT_FALSE(west().serves_empty_batches(orders));
}

TEST_F(MirrorHandover, NewProducersGetNoIdOfTheSource) {
  start();
  west().create("own", 1);
  // The standby's broker holds a block of low ids from here on.
  EXPECT_EQ(west().write_with_new_producer({"own", partition_id(0)}), east().write_with_new_producer(orders));
  must(mirror_once());
  must(sites->promote(nullptr, sites->west));
  const producer_id at_standby = west().write_with_new_producer(orders);
  EXPECT_GT(at_standby, producer_id(INT32_MAX));
  must(sites->rejoin(sites->west, sites->east, true));
  must(sites->mirror_once(sites->west, sites->east));
  must(sites->promote(&sites->west, sites->east));
  EXPECT_GT(std::abs(east().write_with_new_producer(orders).value() - at_standby.value()), INT32_MAX);
}

TEST_F(MirrorHandover, ACopyNamesItsOriginalAlsoAfterTheWayBack) {
  start();
  must(mirror_once());
  EXPECT_THAT(west().ancestors_of("orders"), ElementsAre(orders_id));
  east().write(orders, {{"a", "never copied"}});
  must(sites->promote(nullptr, sites->west));
  must(sites->rejoin(sites->west, sites->east, true));
  must(sites->mirror_once(sites->west, sites->east));
  must(sites->promote(&sites->west, sites->east));
  EXPECT_THAT(east().ancestors_of("orders"), ElementsAre(orders_id, ::testing::Ne(orders_id)));
}

TEST_F(MirrorHandover, TheAclsOfAPromotedTopicAndItsGroupStopFollowingTheSource) {
  start();
  client::acl_binding of_group = read_acl("shop", "billing");
  of_group.resource = client::acl_resource::group;
  const client::acl_binding of_all = read_acl("audit", "*");
  east().add_acls({read_acl("contractor", "orders"), read_acl("shop", "orders"), of_group, of_all});
  east().commit("billing", orders, 0);
  must(mirror_once());
  EXPECT_EQ(promote({"orders"}).groups, 1U);
  EXPECT_TRUE(sites->has_noted("follow the source while they also cover a mirrored one: Allow User:audit Read"));
  west().remove_acl(read_acl("contractor", "orders"));
  for (const auto& one : {read_acl("shop", "orders"), of_group, of_all}) east().remove_acl(one);
  east().add_acls({read_acl("late", "orders"), read_acl("late", "payments")});
  must(mirror_once());
  EXPECT_THAT(west().acls(), UnorderedElementsAre(read_acl("shop", "orders"), of_group, read_acl("late", "payments")));
}

TEST_F(MirrorHandover, CopiesOnlyTheChosenGroupsAndGrantsButAllTheirDenials) {
  start();
  east().add_acls({read_acl("shop", "payments"), read_acl("old-admin", "orders"), read_acl("old-guest", "*", false)});
  for (const char* group : {"billing", "billing-test", "audit"}) east().commit(group, orders, 0);
  must(mirror_once({.topics = {"orders"},
                    .groups = {"billing.*"},
                    .excluded_groups = {".*-test"},
                    .excluded_principals = {"User:old-.*"}}));
  EXPECT_EQ(promote().groups, 1U);
  EXPECT_EQ(west().offsets_of("billing").size(), 1U);
  EXPECT_THAT(west().acls(), UnorderedElementsAre(read_acl("old-guest", "*", false),
                                                  read_acl("moldau-mirror-placeholder", "orders", false)));
}

TEST_F(MirrorHandover, AQueueKeepsItsSettingsAlsoBeforeItsFirstJob) {
  start();
  const auto set = [](backup::cluster_client& at, const std::string& group, const std::string& name,
                      const char* value) {
    at.all(at.admin().alter_configs({{{client::resource_type::group, group}, {{.name = name, .value = value}}}}));
  };
  const auto copied = [&](const std::string& group) {
    const client::config_resource resource{client::resource_type::group, group};
    const auto described = west().all(west().admin().describe_configs({resource}));
    std::vector<std::string> out;
    for (const client::config_entry& one : *described.at(resource)) {
      if (one.source == client::config_source::group) out.push_back(*one.value);
    }
    return out;
  };
  for (const char* group : {"queue", "queue-new", "queue-elsewhere", "queue-excluded"})
    set(east(), group, "share.auto.offset.reset", "earliest");
  east().commit("queue", orders, 0);
  east().commit("queue-elsewhere", payments, 0);
  set(west(), "queue", "share.delivery.count.limit", "7");
  must(mirror_once({.topics = {"orders"}, .excluded_groups = {".*-excluded"}}));
  EXPECT_THAT(copied("queue"), UnorderedElementsAre("earliest", "7"));
  EXPECT_THAT(copied("queue-new"), ElementsAre("earliest"));
  for (const char* group : {"queue-elsewhere", "queue-excluded"}) EXPECT_TRUE(copied(group).empty()) << group;
  set(east(), "queue", "share.auto.offset.reset", "latest");
  promote();
  EXPECT_THAT(copied("queue"), UnorderedElementsAre("latest", "7"));
}

TEST_F(MirrorHandover, ARevokedAclDoesNotComeBackThroughTheReverseMirror) {
  start();
  west().create("stock", 1);
  east().add_acls({read_acl("leaver", "*")});
  must(mirror_once());
  must(sites->mirror_once(sites->west, sites->east));
  east().remove_acl(read_acl("leaver", "*"));
  must(sites->mirror_once(sites->west, sites->east));
  must(mirror_once());
  EXPECT_TRUE(east().acls().empty());
  EXPECT_TRUE(west().acls().empty());
}

TEST_F(MirrorHandover, AnIsolatedBrokerUndoesNoDenialAndNoSetting) {
  start(3);
  const client::config_resource queue{client::resource_type::group, "queue"};
  const auto set_delivery_limit = [&](const char* value) {
    east().all(east().admin().alter_configs({{queue, {{.name = "share.delivery.count.limit", .value = value}}}}));
  };
  east().commit("queue", orders, 0);
  set_delivery_limit("3");
  sites->start_mirror(sites->east, sites->west);
  const auto& brokers = sites->east.brokers;
  sites->time.sleep_ms(5000);
  world.net().partition(brokers[0]->host(), brokers[1]->host());
  world.net().partition(brokers[0]->host(), brokers[2]->host());
  sites->time.sleep_ms(20'000);
  client::client_options options = east().options();
  options.bootstrap_servers = {sites->east.addresses[1]};
  sites->east.client.emplace(sites->time, options);
  east().add_acls({read_acl("leaver", "orders", false)});
  east().all(east().admin().alter_configs({{{.name = "orders"}, {{.name = "retention.ms", .value = "-1"}}}}));
  set_delivery_limit("7");
  sites->await("the denial is copied", [&] { return west().acls().size() == 1; });
  sites->east.addresses.resize(1);
  promote();
  EXPECT_THAT(west().acls(), ElementsAre(read_acl("leaver", "orders", false)));
  EXPECT_EQ(west().setting("orders", "retention.ms"), "-1");
  const auto entries = *west().all(west().admin().describe_configs({queue})).at(queue);
  EXPECT_EQ(std::ranges::find(entries, "share.delivery.count.limit", &client::config_entry::name)->value, "7");
}

TEST_F(MirrorHandover, OffsetsGetTheirFullRetentionFromThePromotionOn) {
  start(1, "offsets.retention.minutes=2\noffsets.retention.check.interval.ms=1000\n");
  east().commit("billing", orders, 0);
  must(mirror_once());
  sites->time.sleep_ms(90'000);
  must(sites->promote(nullptr, sites->west));
  sites->time.sleep_ms(90'000);
  EXPECT_EQ(west().offsets_of("billing").size(), 1U);
  sites->time.sleep_ms(60'000);
  EXPECT_EQ(west().offsets_of("billing").size(), 0U);
}

TEST_F(MirrorHandover, GoingBackRestoresTheReplicasAndTheirMinimum) {
  start(3);
  for (const char* name : {"orders", "payments"})
    east().all(east().admin().alter_configs({{{.name = name}, {{.name = "min.insync.replicas", .value = "2"}}}}));
  must(sites->mirror_once(sites->east, sites->west, {.replication_factor = 1}));
  ASSERT_EQ(west().setting("orders", "min.insync.replicas"), "1");
  east().write(orders, {{"a", "never copied"}});
  must(sites->promote(nullptr, sites->west));
  EXPECT_THAT(must(sites->rejoin(sites->west, sites->east, true)).kept, ElementsAre("payments"));
  must(sites->mirror_once(sites->west, sites->east));
  must(sites->promote(&sites->west, sites->east));
  for (const char* name : {"orders", "payments"}) {
    EXPECT_EQ(east().setting(name, "min.insync.replicas"), "2") << name;
    EXPECT_EQ(east().all(east().admin().describe_topics({name})).at(name)->partitions.at(0).replicas.size(), 3U);
  }
}

TEST_F(MirrorHandover, GoingBackRestoresTheTiering) {
  start(
      1,
      "remote.log.storage.system.enable=true\nmoldau.tiering.url=simulated\nremote.log.manager.task.interval.ms=500\n");
  const std::vector<std::string> topics{"kept", "discarded", "kept-shortened", "discarded-shortened", "recreated"};
  for (const std::string& name : topics) {
    east().create(name, 1,
                  {{"remote.storage.enable", "true"},
                   {"segment.bytes", "1048576"},
                   {"local.retention.bytes", "1"},
                   {"local.retention.ms", "86400000"}});
    for (int i = 0; i < 3; ++i) east().write({name, partition_id(0)}, {{"a", std::string(600'000, 'x')}});
  }
  const auto await_upload = [&](const topic_partition& of, std::int64_t local_start) {
    sites->await("the old records of " + of.topic + " are only in the store", [&] {
      return east().all(east().admin().list_offsets({{of, client::offset_spec::earliest_local()}})).at(of)->offset >=
             offset(local_start);
    });
  };
  for (const std::string& name : topics) await_upload({name, partition_id(0)}, 2);
  must(mirror_once());
  ASSERT_EQ(west().setting("kept", "remote.storage.enable"), "false");
  for (const std::string& name : topics) {
    if (!name.starts_with("kept")) east().write({name, partition_id(0)}, {{"a", "never copied"}});
  }
  must(sites->promote(nullptr, sites->west));
  for (const std::string& name : topics) {
    for (int i = 0; i < 2; ++i) west().write({name, partition_id(0)}, {{"b", std::string(600'000, 'y')}});
    if (name.ends_with("shortened"))
      west().all(west().admin().alter_configs({{{.name = name}, {{.name = "retention.ms", .value = "3600000"}}}}));
  }
  EXPECT_EQ(must(sites->rejoin(sites->west, sites->east, true)).discarded.size(), 3U);
  // As a client does by asking for it.
  east().create("recreated", 1);
  must(sites->mirror_once(sites->west, sites->east));
  // The disks need not hold a whole topic until the promotion.
  for (const std::string& name : topics) await_upload({name, partition_id(0)}, 4);
  must(sites->promote(&sites->west, sites->east));
  for (const std::string& name : topics) {
    EXPECT_EQ(east().setting(name, "remote.storage.enable"), "true") << name;
    EXPECT_EQ(east().setting(name, "local.retention.ms"), name.ends_with("shortened") ? "-2" : "86400000") << name;
    EXPECT_TRUE(east().read({name, partition_id(0)}) == west().read({name, partition_id(0)})) << name;
  }
}

TEST_F(MirrorHandover, ASourcesPositionIsNotCopiedBeforeItsRecords) {
  start();
  const topic_partition positions{"any-name", partition_id(0)};
  const topic_partition table{"table", partition_id(0)};
  for (const char* name : {"any-name", "table"}) east().create(name, 1, {{"cleanup.policy", "compact"}});
  const std::string key = R"(["source",{"table":"people"}])";
  east().write(positions, {{key, "0"}}, writing::committed);
  must(mirror_once());
  EXPECT_EQ(west().end_of(positions), east().end_of(positions));

  sites->start_mirror(sites->east, sites->west, {.bytes_per_second = 100'000});
  for (int i = 0; i < 20; ++i) east().write(orders, {{"a", std::string(100'000, 'x')}});
  east().write(positions, {{key, "20"}});
  east().write(table, {{"[1,2]", "no position"}});
  sites->await("the other table is copied", [&] { return west().end_of(table) == 1; });
  EXPECT_LT(west().end_of(orders), 20);
  sites->await("the position is copied", [&] { return west().end_of(positions) == east().end_of(positions); });
  EXPECT_EQ(west().end_of(orders), 20);
  EXPECT_EQ(promote().topics.size(), 4U);
}

TEST_F(MirrorHandover, TheEndOfARehearsalUndoesItsCommits) {
  start();
  for (const topic_partition& one : {orders, payments}) east().write(one, {{"a", "1"}, {"b", "2"}, {"c", "3"}});
  for (const char* group : {"billing", "queue"}) east().commit(group, orders, 1);
  must(mirror_once());
  west().commit("local-reader", orders, 1);
  must(sites->promote(nullptr, sites->west));
  for (const char* group : {"billing", "queue", "new", "queue-new", "local-reader"}) {
    for (const topic_partition& one : {orders, payments}) west().commit(group, one, 3);
  }
  must(sites->rejoin(sites->east, sites->west, false));
  for (const char* group : {"billing", "queue", "new", "queue-new"})
    EXPECT_EQ(west().offsets_of(group), east().offsets_of(group)) << group;
  EXPECT_EQ(west().offsets_of("local-reader").at(orders), 3);
  east().commit("billing", orders, 2);
  must(mirror_once());
  EXPECT_EQ(west().offsets_of("billing"), east().offsets_of("billing"));
}

TEST_F(MirrorHandover, TheStandbysOwnGroupsOutlastTwoRehearsals) {
  start();
  east().write(orders, {{"a", "1"}, {"b", "2"}, {"c", "3"}});
  east().commit("at-both", orders, 3);
  must(mirror_once());
  west().commit("at-both", orders, 1);
  for (const int position : {1, 2}) {
    west().commit("local", orders, position);
    must(mirror_once());
    must(sites->promote(nullptr, sites->west));
    must(sites->rejoin(sites->east, sites->west, false));
    must(mirror_once());
    EXPECT_EQ(west().offsets_of("local").at(orders), position);
    EXPECT_EQ(west().offsets_of("at-both").at(orders), 1);
  }
}

TEST_F(MirrorHandover, ARejoinNamesTheOffsetsAndTheTopicsThatItDiscards) {
  start();
  east().write(orders, {{"a", "1"}});
  must(mirror_once());
  west().commit("local", orders, 1);
  must(sites->promote(nullptr, sites->west));
  west().write(orders, {{"a", "a test"}});
  EXPECT_THAT(must(sites->rejoin(sites->east, sites->west, true)).discarded.at("orders"),
              ::testing::Contains(HasSubstr("'local' (orders-0 at 1) would lose")));
  EXPECT_THAT(sites->status_of(sites->west).list_problems(), ElementsAre(HasSubstr("orders: a rejoin has discarded")));
  must(mirror_once());
  EXPECT_THAT(sites->status_of(sites->west).list_problems(), ::testing::IsEmpty());
}

TEST_F(MirrorHandover, GoingBackUndoesTheFirstCommitsThatNeverArrived) {
  start();
  east().write(orders, {{"a", "1"}});
  east().commit("billing", payments, 0);
  must(mirror_once());
  for (const char* group : {"billing", "queue"}) east().commit(group, orders, 1);
  must(sites->promote(nullptr, sites->west));
  must(sites->rejoin(sites->west, sites->east, false));
  for (const char* group : {"billing", "queue"}) EXPECT_EQ(east().offsets_of(group), west().offsets_of(group)) << group;
}

TEST_F(MirrorHandover, OffsetsWaitForResultsInNewPartitionsAndTopics) {
  start();
  east().write(orders, {{"a", "1"}});
  sites->start_mirror(sites->east, sites->west, {.refresh_interval_ms = 600'000});
  sites->time.sleep_ms(5000);
  const topic_partition added{"payments", partition_id(1)};
  east().all(east().admin().create_partitions({{"payments", {.total = 2}}}));
  east().create("young", 1);
  for (const topic_partition& one : {added, topic_partition{"young", partition_id(0)}})
    east().write(one, {{"a", "result"}});
  east().commit("billing", orders, 1);
  sites->await("the offset is copied", [&] { return !west().offsets_of("billing").empty(); });
  EXPECT_EQ(west().end_of(added), 1);
  EXPECT_EQ(west().end_of({"young", partition_id(0)}), 1);
}

TEST_F(MirrorHandover, ASecondWaveRevokesNoAclThatTheFirstHandedOver) {
  start();
  client::acl_binding of_writer = read_acl("shop", "shop-1");
  of_writer.resource = client::acl_resource::transactional_id;
  of_writer.operation = client::acl_operation::write;
  const client::acl_binding denial = read_acl("leaver", "*", false);
  east().add_acls({of_writer, denial});
  must(mirror_once({.topics = {"orders"}}));
  promote();
  for (const auto& one : {of_writer, denial}) east().remove_acl(one);
  east().add_acls({read_acl("bank", "payments")});
  must(mirror_once({.topics = {"payments"}}));
  promote();
  EXPECT_THAT(west().acls(), UnorderedElementsAre(of_writer, denial, read_acl("bank", "payments")));
  EXPECT_TRUE(sites->has_noted("only the destination has Deny User:leaver"));
}

TEST_F(MirrorHandover, ANewTopicDoesNotUndoTheHandoverOfItsPrefixButARejoinDoes) {
  start();
  client::acl_binding grant = read_acl("leaver", "ord");
  client::acl_binding denial = read_acl("guest", "ord", false);
  grant.pattern = denial.pattern = client::acl_pattern::prefixed;
  east().add_acls({grant, denial});
  must(mirror_once());
  promote({"orders"});
  EXPECT_FALSE(sites->has_noted("follow the source while"));
  west().remove_acl(grant);
  east().remove_acl(denial);
  east().create("orders-audit", 1);
  must(mirror_once());
  EXPECT_THAT(west().acls(), ElementsAre(denial));
  must(sites->rejoin(sites->east, sites->west, false));
  must(mirror_once());
  EXPECT_THAT(west().acls(), ElementsAre(grant));
}

TEST_F(MirrorHandover, UndoingOneWaveTurnsOnlyItsAclsAround) {
  start();
  const client::acl_binding denial = read_acl("guest", "payments", false);
  east().add_acls({denial, read_acl("leaver", "orders")});
  must(mirror_once());
  promote({"orders"});
  west().remove_acl(denial);
  west().remove_acl(read_acl("leaver", "orders"));
  must(sites->run_command(&sites->west, sites->east, [](site* from, site& to) -> rt::task<result<void>> {
    scope wave{.topics = {"orders"}};
    MOLDAU_CO_TRY(co_await rejoin(*from, to, std::move(wave), [](const rejoin_plan&) { return false; }));
    co_return result<void>();
  }));
  must(sites->mirror_once(sites->west, sites->east, {.copied = {.topics = {"orders"}}}));
  EXPECT_THAT(east().acls(), ElementsAre(denial));
  must(mirror_once());
  EXPECT_THAT(west().acls(), ElementsAre(denial));
}

TEST_F(MirrorHandover, ASourceThatHasLostItsStateRevokesNothingEvenAfterItGetsNewTopics) {
  sites.emplace(world, 1, backup::authorizer_properties);
  const auto empty_the_source = sites->snapshot(sites->east);
  east().create("orders", 1);
  east().add_acls({read_acl("shop", "orders")});
  must(mirror_once());
  empty_the_source();
  for (const char* name : {"orders", "young", "younger"}) {
    EXPECT_FALSE(mirror_once());
    EXPECT_THAT(west().acls(), ElementsAre(read_acl("shop", "orders")));
    east().create(name, 1);
  }
  EXPECT_TRUE(sites->has_noted("may have lost its state"));
  west().all(west().admin().delete_topics({"orders"}));
  must(mirror_once());
  EXPECT_TRUE(west().acls().empty());
}

TEST_F(MirrorHandover, AMovedProducerKeepsItsTransactionalIdWhenTheSourceIsCleanedUp) {
  start();
  const auto of_transactions = [](const std::string& user) {
    return client::acl_binding{.resource = client::acl_resource::transactional_id,
                               .name = user,
                               .principal = "User:" + user,
                               .operation = client::acl_operation::write};
  };
  const std::vector acls{read_acl("shop", "orders"), of_transactions("shop"), read_acl("bank", "payments"),
                         of_transactions("bank")};
  east().add_acls(acls);
  must(mirror_once());
  promote({"orders"});
  for (const auto& one : acls) east().remove_acl(one);
  must(mirror_once());
  EXPECT_THAT(west().acls(), UnorderedElementsAre(acls[0], acls[1]));
}

TEST_F(MirrorHandover, TheWayBackInheritsTheFiltersButTheFirstDirectionDoesNot) {
  start();
  east().write(orders, {{"a", "1"}, {"b", "2"}});
  for (const char* group : {"cache", "billing"}) east().commit(group, orders, 1);
  must(mirror_once({.excluded = {"scratch"}, .excluded_groups = {"cache,later"}}));
  EXPECT_TRUE(sites->has_noted("'later' matches no group"));
  must(sites->promote(nullptr, sites->west));
  west().create("scratch", 1);
  for (const char* group : {"cache", "billing"}) west().commit(group, orders, 2);
  EXPECT_THAT(must(sites->rejoin(sites->west, sites->east, false)).group_notes, ElementsAre(HasSubstr("'cache'")));
  for (int run = 0; run < 2; ++run) must(sites->mirror_once(sites->west, sites->east));
  EXPECT_EQ(must(sites->promote(&sites->west, sites->east)).topics.size(), 2U);
  EXPECT_EQ(east().offsets_of("cache").at(orders), 1);
  EXPECT_EQ(east().offsets_of("billing").at(orders), 2);

  east().commit("later", orders, 1);
  must(sites->rejoin(sites->east, sites->west, false));
  must(mirror_once());
  EXPECT_EQ(west().offsets_of("later"), east().offsets_of("later"));
}

TEST_F(MirrorHandover, TheWayBackTakesTheTopicsOfAllWaves) {
  start();
  for (const char* name : {"orders", "payments"}) {
    must(mirror_once({.topics = {name}}));
    promote();
  }
  west().create("own", 1);
  west().write(orders, {{"a", "1"}});
  must(sites->rejoin(sites->west, sites->east, false));
  must(sites->mirror_once(sites->west, sites->east));
  EXPECT_EQ(must(sites->promote(&sites->west, sites->east)).topics.size(), 2U);
  EXPECT_EQ(east().read(orders), west().read(orders));
}

TEST_F(MirrorHandover, GoingBackLeavesTopicsWithThePrimarysDefaultRetention) {
  start();
  sites->restart_with(sites->east, 0, "log.retention.ms=5000000\n");
  must(mirror_once());
  east().write(orders, {{"a", "never copied"}});
  must(sites->promote(nullptr, sites->west));
  must(sites->rejoin(sites->west, sites->east, true));
  must(sites->mirror_once(sites->west, sites->east));
  must(sites->promote(&sites->west, sites->east));
  east().all(east().admin().alter_configs(
      {{{client::resource_type::broker, ""}, {{.name = "log.retention.ms", .value = "7000000"}}}}));
  for (const char* name : {"orders", "payments"}) EXPECT_EQ(east().setting(name, "retention.ms"), "7000000") << name;
}

TEST_F(MirrorHandover, SchemasThatAreLeftOutAreNamedAlsoByAForcedPromotion) {
  start();
  east().create("_schemas", 1, {{"cleanup.policy", "compact"}});
  must(mirror_once({.topics = {"orders"}}));
  EXPECT_FALSE(sites->has_noted("schemas"));
  east().write({"_schemas", partition_id(0)}, {{R"({"keytype":"SCHEMA"})", R"({"id":7,"schema":"{}"})"}});
  must(mirror_once({.topics = {"orders"}}));
  EXPECT_TRUE(sites->has_noted("lacks the schemas with the ids 7"));
  sites->notes.clear();
  must(sites->promote(nullptr, sites->west));
  EXPECT_TRUE(sites->has_noted("lacks the schemas with the ids 7"));
}

TEST_F(MirrorHandover, AnOffsetWithAnOldEpochStaysAtTheEndAndIsOtherwiseNamed) {
  start();
  east().write(orders, {{"a", "1"}});
  restart(sites->east);
  east().write(orders, {{"b", "2"}, {"c", "3"}});
  east().all(east().admin().alter_group_offsets("drained", {{orders, {offset(3), leader_epoch(0)}}}));
  east().all(east().admin().alter_group_offsets("behind", {{orders, {offset(2), leader_epoch(0)}}}));
  must(mirror_once());
  sites->notes.clear();
  promote();
  EXPECT_EQ(west().offsets_of("drained").at(orders), 3);
  EXPECT_EQ(west().offsets_of("behind").at(orders), 1);
  EXPECT_THAT(sites->notes, ElementsAre(HasSubstr("'behind' is moved back in orders-0 to offset 1")));
}

TEST_F(MirrorHandover, APromotionWaitsForTheDeadMembersOfAGroupAtTheDestination) {
  start();
  east().write(orders, {{"a", "1"}});
  must(mirror_once());
  testing::sim::host& host = world.add_host("consumer");
  auto member = must(client::consumer::make(
      {.client = {.bootstrap_servers = sites->west.addresses, .world = moldau::world(host.core())},
       .group_id = "billing",
       .auto_commit = false}));
  must(sites->time.wait(member.subscribe({"orders"})));
  must(sites->time.wait(member.poll(std::chrono::seconds(10))));
  world.net().partition(host, sites->west.brokers[0]->host());
  east().commit("billing", orders, 1);
  must(sites->promote(&sites->east, sites->west));
  EXPECT_EQ(west().offsets_of("billing"), east().offsets_of("billing"));
  static_cast<void>(sites->time.wait(member.close()));
}

TEST_F(MirrorHandover, ALinkWithoutTopicsDoesNotBlockAForcedPromotion) {
  start();
  must(mirror_once());
  must(sites->run_command(nullptr, sites->west, [](site*, site& to) -> rt::task<result<void>> {
    state_log log(to);
    co_return co_await log.write([](const stored_state&, state_changes& changes) -> result<void> {
      changes.set_link("another-cluster", {});
      return {};
    });
  }));
  EXPECT_EQ(must(sites->promote(nullptr, sites->west)).topics.size(), 2U);
}

TEST_F(MirrorHandover, ATopicThatIsTakenOverWithFewerReplicasIsNamed) {
  start(3);
  west().all(west().admin().create_topics({{.name = "orders", .partitions = 1, .replication_factor = 1}}));
  must(mirror_once());
  EXPECT_TRUE(sites->has_noted("'orders' has 1 replica(s) in place of 3"));
  EXPECT_FALSE(sites->has_noted("'payments' has"));
}

TEST_F(MirrorHandover, CopiesMoreAclsThanOneRequestTakes) {
  start();
  for (int part = 0; part < 2; ++part) {
    std::vector<client::acl_binding> acls;
    for (int i = 0; i < 5001; ++i) acls.push_back(read_acl(std::to_string(part), std::to_string(i)));
    east().add_acls(std::move(acls));
  }
  must(mirror_once());
  EXPECT_EQ(west().acls().size(), 10'002U);
}

TEST_F(MirrorHandover, AnIdlePartitionGoesOnAfterItsPrimaryWasCopiedAgain) {
  start();
  east().create("wide", 2);
  const topic_partition idle{"wide", partition_id(0)};
  // For another leader epoch than a new topic has.
  restart(sites->east);
  east().write(idle, {{"a", "1"}}, writing::committed);
  must(mirror_once());
  east().write({"wide", partition_id(1)}, {{"a", "never copied"}});
  must(sites->promote(nullptr, sites->west));
  must(sites->rejoin(sites->west, sites->east, true));
  must(sites->mirror_once(sites->west, sites->east));
  must(sites->promote(&sites->west, sites->east));
  // A rehearsal must not forget where the last batch came from.
  for (int i = 0; i < 2; ++i) {
    must(sites->rejoin(sites->east, sites->west, false));
    must(mirror_once());
    if (i == 0) must(sites->promote(nullptr, sites->west));
  }
  east().write(idle, {{"b", "2"}});
  must(mirror_once());
  EXPECT_EQ(west().read(idle), east().read(idle));
}

TEST_F(MirrorHandover, APrimaryThatHasLostATopicGetsItsReplicasBack) {
  start(3);
  east().all(east().admin().alter_configs({{{.name = "orders"}, {{.name = "min.insync.replicas", .value = "2"}}}}));
  must(sites->mirror_once(sites->east, sites->west, {.replication_factor = 1}));
  must(sites->promote(nullptr, sites->west));
  east().all(east().admin().delete_topics({"orders", "payments"}));
  sites->time.sleep_ms(1000);
  must(sites->rejoin(sites->west, sites->east, false));
  must(sites->mirror_once(sites->west, sites->east));
  EXPECT_EQ(east().setting("orders", "min.insync.replicas"), "2");
  EXPECT_EQ(east().all(east().admin().describe_topics({"orders"})).at("orders")->partitions.at(0).replicas.size(), 3U);
}

TEST_F(MirrorHandover, SchemasThatTheSourceTakesAfterTheirPromotionAreNamedUntilTheyAreImported) {
  start();
  const topic_partition schemas{"_schemas", partition_id(0)};
  const std::string key = R"({"keytype":"SCHEMA"})";
  east().create("_schemas", 1, {{"cleanup.policy", "compact"}});
  east().write(schemas, {{key, R"({"id":7})"}});
  must(mirror_once());
  promote({"_schemas"});
  east().write(schemas, {{key, R"({"id":7,"deleted":true})"}, {R"({"keytype":"NOOP"})", {}}});
  must(mirror_once());
  east().write(schemas, {{key, R"({"id":8})"}});
  const auto incomplete = mirror_once();
  ASSERT_FALSE(incomplete);
  EXPECT_THAT(incomplete.error().message, HasSubstr("the ids 8"));
  sites->notes.clear();
  promote({"orders"});
  EXPECT_TRUE(sites->has_noted("the ids 8"));
  west().write(schemas, {{key, R"({"id":8})"}});
  must(mirror_once());
}

TEST_F(MirrorHandover, AnUnchangedOffsetDoesNotAgeWhileTheSourceHasIt) {
  start();
  sites->restart_with(sites->west, 0, "offsets.retention.minutes=2\noffsets.retention.check.interval.ms=1000\n");
  east().commit("billing", orders, 0);
  const mirror_process& mirror = sites->start_mirror(sites->east, sites->west);
  sites->time.sleep_ms(110'000);
  mirror.host->kill();
  sites->time.sleep_ms(60'000);
  EXPECT_EQ(west().offsets_of("billing").size(), 1U);
}

TEST(MirroredQueue, StartsAtTheEndOnlyIfItHasNoLag) {
  const topic_partition jobs{"jobs", partition_id(0)};
  group_snapshot groups;
  groups.groups["drained"] = {.offsets = {{jobs, {.offset = offset(20)}}}, .lags = {{jobs, 0}}};
  groups.groups["busy"] = {.offsets = {{jobs, {.offset = offset(20)}}}, .lags = {{jobs, 3}}};
  std::vector<std::string> notes;
  skip_finished_jobs(groups, {{jobs, offset(30)}}, [&](const std::string& line) { notes.push_back(line); });
  EXPECT_EQ(groups.groups["drained"].offsets[jobs].offset, offset(30));
  EXPECT_EQ(groups.groups["busy"].offsets[jobs].offset, offset(20));
  EXPECT_THAT(notes, ElementsAre(HasSubstr("'busy' has unfinished jobs, and delivers up to 7")));
}

TEST_F(MirrorHandover, ARunningMirrorWritesItsLostStateBack) {
  start();
  east().add_acls({read_acl("leaver", "payments")});
  sites->start_mirror(sites->east, sites->west);
  sites->time.sleep_ms(5000);
  promote({"orders"});
  const auto last_report = [&] { return sites->status_of(sites->west).links.begin()->second.reported_ms; };
  const std::int64_t before = last_report();
  sites->await("the mirror has seen the promotion", [&] { return last_report() > before; });
  west().all(west().admin().delete_topics({"__moldau_mirror"}));
  east().remove_acl(read_acl("leaver", "payments"));
  sites->await("the ACL is revoked", [&] { return west().acls().empty(); });
  EXPECT_EQ(status_of("orders").state_name(), "promoted");
}

TEST_F(MirrorHandover, AnEmptyPromotedTopicStaysOpenAfterTheStateIsLost) {
  start();
  must(mirror_once());
  promote({"orders"});
  west().all(west().admin().delete_topics({"__moldau_mirror"}));
  const auto refused = mirror_once();
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("has promoted or restored this topic"));
  west().write(orders, {{"a", "own"}});
}

TEST_F(MirrorHandover, APositionAlsoWaitsForTheLaterRecordsOfItsTransaction) {
  start();
  const topic_partition positions{"offsets", partition_id(0)};
  east().create("offsets", 1, {{"cleanup.policy", "compact"}});
  const std::string key = R"(["source",{}])";
  const std::string row(100'000, 'x');
  east().write(positions, {{key, "0"}});
  begin_transaction();
  must(sites->time.wait(open->send({.topic = "offsets", .key = as_bytes(key), .value = as_bytes("20")})));
  const auto incomplete = mirror_once();
  ASSERT_FALSE(incomplete);
  EXPECT_THAT(incomplete.error().message, HasSubstr("holds back the last records of offsets-0"));

  sites->start_mirror(sites->east, sites->west, {.bytes_per_second = 100'000});
  sites->time.sleep_ms(10'000);
  for (int i = 0; i < 20; ++i) must(sites->time.wait(open->send({.topic = "orders", .value = as_bytes(row)})));
  must(must(sites->time.wait(open->commit().nested())));
  sites->await("the position is copied", [&] { return west().end_of(positions) > 1; });
  EXPECT_GE(west().end_of(orders), 20);
}

TEST_F(MirrorHandover, AclsAndGroupsFollowAgainAfterTheStateIsLostWithoutAMirror) {
  start();
  east().write(orders, {{"a", "1"}, {"b", "2"}});
  east().add_acls({read_acl("early", "orders"), read_acl("late", "orders")});
  east().commit("billing", orders, 1);
  must(mirror_once());
  west().all(west().admin().delete_topics({"__moldau_mirror"}));
  east().remove_acl(read_acl("early", "orders"));
  east().commit("billing", orders, 2);
  must(mirror_once());
  EXPECT_EQ(west().offsets_of("billing").at(orders), 2);
  EXPECT_THAT(sites->status_of(sites->west).list_problems(), ElementsAre(HasSubstr("User:early")));
  west().remove_acl(read_acl("early", "orders"));
  east().remove_acl(read_acl("late", "orders"));
  must(mirror_once());
  EXPECT_TRUE(west().acls().empty());
  EXPECT_THAT(sites->status_of(sites->west).list_problems(), ::testing::IsEmpty());
}

TEST_F(MirrorHandover, APromotionNamesTheTopicsThatStillGetWritesWhileTheCopyLags) {
  start();
  must(mirror_once());
  testing::sim::host& shop = world.add_host("shop");
  const auto write = [](rt::world& on, std::vector<std::string> servers) -> rt::task<void> {
    client::producer producer =
        must(client::producer::make({.client = {.bootstrap_servers = std::move(servers), .world = moldau::world(on)}}));
    while (true) {
      static_cast<void>(producer.send({.topic = "payments"}));
      co_await on.sleep_for(std::chrono::milliseconds(100));
    }
  };
  shop.spawn(write(shop.core(), sites->east.addresses));
  const auto refused = sites->promote(&sites->east, sites->west, {.wait_ms = 5000});
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("producers still write to the source: to 'payments'."));
}

TEST_F(MirrorHandover, ASecondWaveIsCopiedButARepeatedRunFails) {
  start();
  client::acl_binding of_group = read_acl("leaver", "*");
  of_group.resource = client::acl_resource::group;
  east().add_acls({of_group});
  const backup::record_map written = east().write(payments, {{"a", "1"}});
  must(mirror_once({.topics = {"orders"}}));
  promote();
  west().remove_acl(of_group);
  const auto repeated = mirror_once({.topics = {"orders"}});
  ASSERT_FALSE(repeated);
  EXPECT_THAT(repeated.error().message, HasSubstr("was promoted"));
  must(mirror_once({.topics = {"payments"}}));
  EXPECT_FALSE(mirror_once({.topics = {"orders"}}));
  must(mirror_once({.topics = {"payments"}}));
  EXPECT_EQ(promote().topics.size(), 1U);
  EXPECT_EQ(west().read(payments), written);
  EXPECT_TRUE(west().acls().empty());
}

TEST_F(MirrorHandover, APromotionIsNotAboutALaterTopicOfTheSameName) {
  start();
  must(mirror_once());
  promote({"orders"});
  east().all(east().admin().delete_topics({"orders"}));
  east().create("orders", 1);
  const backup::record_map written = east().write(orders, {{"a", "1"}});
  const auto refused = mirror_once();
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("a new topic of that name"));
  west().all(west().admin().delete_topics({"orders"}));
  must(mirror_once());
  EXPECT_EQ(west().read(orders), written);
}

TEST_F(MirrorHandover, ARejoinCountsTheRecordsBehindAnOpenTransaction) {
  start();
  must(mirror_once());
  begin_transaction();
  must(sites->time.wait(open->send({.topic = "orders", .key = as_bytes("open")})));
  east().write(orders, {{"a", "1"}, {"b", "2"}});
  must(sites->promote(nullptr, sites->west));
  EXPECT_EQ(must(sites->rejoin(sites->west, sites->east, true)).lost_records, 3);
}

TEST_F(MirrorHandover, AFullStandbyShowsItsLagAndGoesOnWhenTheSourceDeletesRecords) {
  start();
  east().all(east().admin().alter_configs({{{.name = "orders"}, {{.name = "segment.bytes", .value = "1048576"}}}}));
  sites->start_mirror(sites->east, sites->west);
  sites->time.sleep_ms(5000);
  testing::sim::disk& disk = sites->west.brokers.front()->host().disk();
  disk.faults().capacity_bytes = disk.image().allocated() + 8'000'000;
  sites->time.sleep_ms(2000);
  for (int i = 0; i < 24; ++i) {
    east().write(orders, {{"a", std::string(400'000, 'x')}});
    sites->time.sleep_ms(1000);
  }
  sites->time.sleep_ms(90'000);
  ASSERT_LT(west().end_of(orders), 24);
  EXPECT_NE(status_of("orders").lag_records(), 0);
  east().all(east().admin().delete_records({{orders, offset(12)}}));
  sites->await("the mirror goes on", [&] { return west().end_of(orders) == 24; });
}

TEST_F(MirrorHandover, TheLagIsUnknownWithoutAMirror) {
  start();
  must(mirror_once());
  must(mirror_once({.topics = {"orders"}}));
  EXPECT_EQ(status_of("orders").lag_records(), 0);
  EXPECT_EQ(status_of("payments").state_name(), "unfollowed");
  EXPECT_EQ(status_of("payments").lag_records(), std::nullopt);
  sites->time.sleep_ms(70'000);
  EXPECT_EQ(status_of("orders").lag_records(), std::nullopt);
}

TEST_F(MirrorHandover, CopiesArePromotedAndMirroredAfterTheStateTopicIsLost) {
  start();
  must(mirror_once());
  west().all(west().admin().delete_topics({"__moldau_mirror"}));
  promote({"orders"});
  west().write(orders, {{"a", "own"}});

  sites->start_mirror(sites->east, sites->west, {.copied = {.topics = {"payments"}}});
  sites->time.sleep_ms(5000);
  west().all(west().admin().delete_topics({"__moldau_mirror"}));
  east().write(payments, {{"a", "1"}});
  east().commit("billing", payments, 1);
  sites->await("the offsets are copied", [&] { return !west().offsets_of("billing").empty(); });
  EXPECT_EQ(promote().topics.size(), 1U);
}

}  // namespace
}  // namespace moldau::mirror
