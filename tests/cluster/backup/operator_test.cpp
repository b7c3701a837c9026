// Backups and restores with an operator's ordinary steps between them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "moldau/client/consumer.hpp"
#include "tests/cluster/backup/rig.hpp"

namespace moldau::backup {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::UnorderedElementsAre;

class OperatorSteps : public ::testing::Test {
 protected:
  void start(const std::string& source_properties = {}, const std::string& target_properties = {}) {
    sites.emplace(world, 1, authorizer_properties + source_properties, authorizer_properties + target_properties);
    orders_id = source().create("orders", 1, {{"segment.ms", "7777777"}});
    source().write(orders, {{"a", "1"}, {"b", "2"}});
    source().commit("billing", orders, 1);
  }
  cluster_client& source() { return *sites->source; }
  cluster_client& target() { return *sites->target; }
  void back_up_and_restore() {
    must(sites->back_up());
    must(sites->restore());
  }
  client::consumer join_billing() {
    client::consumer member =
        must(client::consumer::make({.client = target().options(), .group_id = "billing", .auto_commit = false}));
    must(sites->time.wait(member.subscribe({"other"})));
    must(sites->time.wait(member.poll(10s)));
    return member;
  }
  void stop_target() {
    sites->target_broker.stop();
    ASSERT_TRUE(world.run_until([&] { return !sites->target_broker.host().running(); }));
    sites->target_broker.host().disk().image().sync_all();
  }
  void start_target() {
    sites->target_broker.restart();
    world.run_for(10s);
    ASSERT_TRUE(sites->target_broker.ready());
  }

  const topic_partition orders{"orders", partition_id(0)};
  testing::sim::simulator world{1};
  std::optional<rig> sites;
  topic_id orders_id;
};

TEST_F(OperatorSteps, ARestoredTopicNamesItsOriginalAndSharesNoProducerIdWithIt) {
  start();
  for (int i = 0; i < 3; ++i) {
    source().write(orders, {{"c", "aborted"}}, cluster_client::writing::aborted);
    back_up_and_restore();
  }
  EXPECT_THAT(target().ancestors_of("orders"), ElementsAre(orders_id));
  stop_target();
  start_target();
  EXPECT_FALSE(target().serves_empty_batches(orders));
  must(sites->restore());
  EXPECT_GT(target().write_with_new_producer(orders), producer_id(INT32_MAX));
}

TEST_F(OperatorSteps, ARefusedDenialLeavesNoGrant) {
  start();
  catalog made = must(sites->back_up());
  client::acl_binding denial = read_acl("*", "orders", false);
  denial.host = "10.0.0.0/8";
  made.acls = {read_acl("shop", "orders"), denial};
  must(sites->open_archive().write_catalog(made));
  const auto done = sites->restore();
  ASSERT_FALSE(done);
  EXPECT_THAT(done.error().message, HasSubstr("No ACL that allows was created"));
  EXPECT_TRUE(target().acls().empty());
}

TEST_F(OperatorSteps, ANewerRestoreRemovesOrNamesEachThingThatTheBackupLacks) {
  start();
  source().create("gone", 1);
  source().add_acls({read_acl("leaver", "orders"), read_acl("shop", "orders")});
  const client::quota_entity shop{{"user", "shop"}};
  source().all(source().admin().alter_client_quotas({{shop, {{"producer_byte_rate", 1000}}}}));
  back_up_and_restore();
  target().add_acls({read_acl("local", "orders")});
  target().all(target().admin().alter_configs({{{.name = "orders"}, {{.name = "flush.ms", .value = "5"}}}}));
  source().remove_acl(read_acl("leaver", "orders"));
  source().all(source().admin().delete_topics({"gone"}));
  source().all(source().admin().alter_client_quotas({{shop, {{"producer_byte_rate", std::nullopt}}}}));
  source().all(source().admin().alter_configs(
      {{{.name = "orders"}, {{"segment.ms", client::config_change::operation::remove}}}}));

  // A backup without ACLs says nothing about them.
  must(sites->back_up({.has_acls = false}));
  must(sites->restore());
  EXPECT_EQ(target().acls().size(), 3U);
  back_up_and_restore();
  EXPECT_THAT(target().acls(), UnorderedElementsAre(read_acl("shop", "orders"), read_acl("local", "orders")));
  EXPECT_EQ(target().setting("orders", "segment.ms"), source().setting("orders", "segment.ms"));
  for (const char* difference : {"User:local", "'gone' stays", "keeps flush.ms=5", "producer_byte_rate of user 'shop'"})
    EXPECT_TRUE(sites->has_noted(difference)) << difference;
}

TEST_F(OperatorSteps, ARepeatedRestoreRenewsUnchangedOffsets) {
  start({}, "offsets.retention.minutes=2\noffsets.retention.check.interval.ms=1000\n");
  for (int i = 0; i < 2; ++i) {
    back_up_and_restore();
    world.run_for(90s);
  }
  EXPECT_EQ(target().offsets_of("billing").size(), 1U);
}

TEST_F(OperatorSteps, ARestoreBringsTheSourcesDefaultsAndItsRulesForTopics) {
  start("message.max.bytes=5000000\nmoldau.topic.rules.partitions.max=4\n");
  back_up_and_restore();
  EXPECT_EQ(target().setting("orders", "max.message.bytes"), "5000000");
  const auto made = must(sites->time.wait(target().admin().create_topics({{.name = "wide", .partitions = 5}})));
  ASSERT_FALSE(made.at("wide"));
  EXPECT_EQ(made.at("wide").error().code, errc::policy_violation);
}

TEST_F(OperatorSteps, ARunningGroupStopsARestoreBeforeItsFirstWrite) {
  start();
  must(sites->back_up());
  target().create("other", 1);
  client::consumer member = join_billing();
  const auto done = sites->restore({.topics = {"orders"}});
  ASSERT_FALSE(done);
  EXPECT_THAT(done.error().message, HasSubstr("Stop the members of 'billing'"));
  EXPECT_FALSE(must(sites->time.wait(target().admin().describe_topics({"orders"}))).at("orders"));
  must(sites->time.wait(member.close()));
}

TEST_F(OperatorSteps, AGroupThatJoinsDuringARestoreSkipsNoRecordAfterTheSecondRun) {
  start();
  must(sites->back_up());
  target().create("other", 1);
  std::optional<client::consumer> member;
  sites->on_store_request = [&](const object_store::request& what) {
    if (what.key.ends_with(".log") && !member) member.emplace(join_billing());
    return result<void>();
  };
  ASSERT_FALSE(sites->restore({.topics = {"orders"}}));
  must(sites->time.wait(member.value().close()));
  // As a member does that has begun at the end.
  target().commit("billing", orders, 2);
  must(sites->restore({.topics = {"orders"}}));
  EXPECT_EQ(target().offsets_of("billing").at(orders), 1);
  target().commit("billing", orders, 2);
  must(sites->restore({.topics = {"orders"}}));
  EXPECT_EQ(target().offsets_of("billing").at(orders), 2);
}

TEST_F(OperatorSteps, ATopicIsRestoredUnderAnotherNameOrWithItsOwnSettings) {
  start();
  source().create("payments", 1);
  must(sites->back_up());
  EXPECT_FALSE(sites->restore({.settings = {{"ordres:retention.ms", "-1"}}}));
  must(sites->restore({.settings = {{"orders:retention.ms", "-1"}, {"retention.ms", "999999999"}}}));
  EXPECT_EQ(target().setting("orders", "retention.ms"), "-1");
  EXPECT_EQ(target().setting("payments", "retention.ms"), "999999999");
  must(sites->restore({.topics = {"orders"}, .new_name = "yesterday"}));
  EXPECT_EQ(target().read({"yesterday", partition_id(0)}), source().read(orders));
  EXPECT_TRUE(target().ancestors_of("yesterday").empty());
  EXPECT_EQ(target().offsets_of("billing").size(), 1U);
}

TEST_F(OperatorSteps, ARepeatedRestoreUnderAnotherNameRecognisesRecordsThatTheSourceHasDeleted) {
  start();
  for (const int first : {0, 3, 7}) {
    source().write(orders, {{"c", "3"}, {"d", "4"}});
    source().all(source().admin().delete_records({{orders, offset(first)}}));
    must(sites->back_up());
    must(sites->restore({.topics = {"orders"}, .settings = {{"orders:flush.ms", "5"}}, .new_name = "copy"}));
    EXPECT_EQ(target().read({"copy", partition_id(0)}), source().read(orders));
  }
  EXPECT_EQ(target().setting("copy", "flush.ms"), "5");
}

TEST_F(OperatorSteps, ABackupCopiesAPartitionAnewIfAnEarlierPieceIsDamaged) {
  start();
  const std::string key = must(sites->back_up()).pieces().at(0).key;
  sites->objects.at(key).writable().back() ^= std::byte{1};
  EXPECT_EQ(must(sites->back_up({.verifies = false})).pieces().at(0).key, key);
  must(sites->back_up());
  EXPECT_TRUE(sites->has_noted("is damaged"));
  must(sites->restore());
  EXPECT_EQ(target().read(orders), source().read(orders));
}

TEST_F(OperatorSteps, ARepeatedRestoreNamesOtherOffsetsDefaultsAndRules) {
  start("compression.type=gzip\n", "moldau.topic.rules.partitions.max=4\n");
  source().commit("audit", orders, 1);
  must(sites->back_up());
  must(sites->restore({.settings = {{"retention.ms", "-1"}}}));
  source().all(source().admin().delete_groups({"audit"}));
  back_up_and_restore();
  EXPECT_THAT(sites->notes,
              UnorderedElementsAre(HasSubstr("'audit' keeps its offsets in orders-0"), HasSubstr("in place of -1"),
                                   HasSubstr("compression.type=producer here, and had gzip"),
                                   HasSubstr("partitions.max=4 stays")));
}

TEST_F(OperatorSteps, ARepeatedRestoreKeepsAGroupThatWasResetToAnOlderBackupsOffset) {
  start();
  back_up_and_restore();
  source().commit("billing", orders, 2);
  back_up_and_restore();
  EXPECT_TRUE(sites->has_noted("'billing' is moved forward in orders-0 from 1 to 2"));
  target().commit("billing", orders, 1);
  must(sites->restore());
  EXPECT_EQ(target().offsets_of("billing").at(orders), 1);
}

TEST_F(OperatorSteps, ARestoreKeepsTheClustersOwnValuesThatEqualAnOlderBackups) {
  start();
  const client::acl_binding denial = read_acl("contractor", "*", false);
  const client::acl_binding grant = read_acl("audit", "*");
  source().add_acls({denial, grant});
  const std::string first = must(sites->back_up()).id;
  for (const auto& one : {denial, grant}) source().remove_acl(one);
  source().all(source().admin().alter_configs(
      {{{.name = "orders"}, {{"segment.ms", client::config_change::operation::remove}}}}));
  target().add_acls({denial, grant});
  target().create("orders", 1, {{"segment.ms", "7777777"}});
  back_up_and_restore();
  EXPECT_THAT(target().acls(), UnorderedElementsAre(denial, grant));
  EXPECT_EQ(target().setting("orders", "segment.ms"), "7777777");
  // Even a denial that a restored backup had may be the cluster's own too.
  target().all(target().admin().delete_topics({"orders"}));
  must(sites->restore({.id = first}));
  must(sites->restore());
  EXPECT_THAT(target().acls(), ElementsAre(denial));
  EXPECT_TRUE(sites->has_noted("stays, although the backup lacks it: Deny User:contractor"));
}

TEST_F(OperatorSteps, ARestoreRecognisesAnEarlierOneAfterManyBackupsAndNamesAPrunedOne) {
  start();
  source().add_acls({read_acl("leaver", "orders"), read_acl("shop", "orders")});
  back_up_and_restore();
  source().commit("billing", orders, 2);
  source().remove_acl(read_acl("leaver", "orders"));
  target().remove_acl(read_acl("shop", "orders"));
  for (int i = 0; i < 34; ++i) must(sites->back_up());
  const std::string restored = must(sites->restore()).id;
  EXPECT_EQ(target().offsets_of("billing").at(orders), 2);
  EXPECT_THAT(target().acls(), ElementsAre(read_acl("shop", "orders")));
  EXPECT_TRUE(sites->has_noted("created again, although it was deleted here"));
  source().commit("billing", orders, 0);
  must(sites->back_up());
  must(sites->open_archive().prune(1));
  must(sites->restore());
  EXPECT_TRUE(sites->has_noted(restored + " was restored here earlier"));
}

TEST_F(OperatorSteps, ARestoreContinuesOneOfAReleaseThatRecordedNoOrigin) {
  start();
  back_up_and_restore();
  target().all(target().admin().alter_configs(
      {{{.name = "orders"}, {{"moldau.origin", client::config_change::operation::remove}}}}));
  source().commit("billing", orders, 2);
  back_up_and_restore();
  EXPECT_EQ(target().offsets_of("billing").at(orders), 2);
}

TEST_F(OperatorSteps, AWrongSettingForAnExistingTopicStopsARestoreBeforeItsFirstWrite) {
  start();
  source().add_acls({read_acl("shop", "orders")});
  must(sites->back_up());
  target().create("orders", 1);
  for (const char* name : {"retension.ms", "orders:retension.ms", "retention.ms"}) {
    const auto done = sites->restore({.settings = {{name, "soon"}}});
    ASSERT_FALSE(done) << name;
    EXPECT_EQ(done.error().code, errc::invalid_config);
    EXPECT_TRUE(target().acls().empty());
  }
}

TEST_F(OperatorSteps, ARestoreWithoutTheSchemasWarnsOfIdsThatMeanOthersHere) {
  start();
  const topic_partition schemas{"_schemas", partition_id(0)};
  const auto version = [](int id, const char* type) {
    return plain_record{fmt::format(R"({{"keytype":"SCHEMA","subject":"s","version":{}}})", id),
                        fmt::format(R"({{"subject":"s","id":{},"schema":"\"{}\""}})", id, type)};
  };
  for (cluster_client* one : {&source(), &target()}) {
    one->create("_schemas", 1, {{"cleanup.policy", "compact"}});
    one->write(schemas, {version(1, "string")});
  }
  const auto notes_of_restore = [&](const create_options& options) {
    must(sites->back_up(options));
    must(sites->restore({.topics = {"orders"}}));
    return sites->notes;
  };
  EXPECT_THAT(notes_of_restore({}), ElementsAre());
  source().write(schemas, {version(2, "int"), version(3, "bytes")});
  target().write(schemas, {version(2, "long")});
  EXPECT_THAT(notes_of_restore({}), ElementsAre(HasSubstr("other schemas than the backup under the ids 2."),
                                                HasSubstr("lacks the schemas with the ids 3.")));
  EXPECT_THAT(notes_of_restore({.topics = {"orders"}}), ElementsAre(HasSubstr("has no schemas")));
  target().all(target().admin().delete_topics({"_schemas"}));
  EXPECT_THAT(notes_of_restore({.topics = {"orders"}}), ElementsAre(HasSubstr("has no schemas")));
}

TEST_F(OperatorSteps, ANewerRestoreKeepsOlderRecordsWithAChosenRetentionAndOtherwiseNamesTheirDeletion) {
  start();
  const restore_options keeping{.settings = {{"retention.ms", "-1"}}};
  must(sites->back_up());
  must(sites->restore(keeping));
  source().write(orders, {{"c", "3"}});
  const record_map all = source().read(orders);
  source().all(source().admin().delete_records({{orders, offset(2)}}));
  must(sites->back_up());
  for (int run = 0; run < 2; ++run) {
    must(sites->restore(keeping));
    EXPECT_EQ(target().read(orders), all);
    EXPECT_EQ(target().offsets_of("billing").at(orders), 1);
  }
  must(sites->restore());
  EXPECT_TRUE(sites->has_noted("deleting the records of orders-0 below offset 2"));
  EXPECT_EQ(target().read(orders), source().read(orders));
}

TEST_F(OperatorSteps, ARestoreDoesNotBringBackTheDeletedRecordsOfACompactedTopic) {
  start();
  source().all(source().admin().delete_records({{orders, offset(1)}}));
  source().all(
      source().admin().alter_configs({{{.name = "orders"}, {{.name = "cleanup.policy", .value = "compact"}}}}));
  for (int run = 0; run < 2; ++run) {
    back_up_and_restore();
    EXPECT_EQ(target().read(orders), source().read(orders));
    for (const char* name : {"cleanup.policy", "retention.ms"})
      EXPECT_EQ(target().setting("orders", name), source().setting("orders", name));
  }
}

TEST_F(OperatorSteps, PruneKeepsALostClustersBackupsBesideThoseOfItsEmptyReplacement) {
  start();
  const std::string real = must(sites->back_up()).id;
  sites->source.emplace(sites->time, target().options());
  const std::string empty = must(sites->back_up({.is_full = true})).id;
  must(sites->back_up({.is_full = true}));
  EXPECT_THAT(must(sites->open_archive().prune(1)).backups, ElementsAre(empty));
  EXPECT_TRUE(sites->has_noted(real));
}

TEST_F(OperatorSteps, ARestoreSaysThatTheDiskMayBeFullAndContinuesOnceThereIsRoom) {
  start();
  for (int i = 0; i < 24; ++i) source().write(orders, {{"a", std::string(400'000, 'x')}});
  must(sites->back_up());
  testing::sim::disk& disk = sites->target_broker.host().disk();
  const auto capacity = std::exchange(disk.faults().capacity_bytes, disk.image().allocated() + 5'000'000);
  world.run_for(2s);
  const auto done = sites->restore();
  ASSERT_FALSE(done);
  EXPECT_THAT(done.error().message, HasSubstr("is full, or has failed"));
  disk.faults().capacity_bytes = capacity;
  world.run_for(10s);
  must(sites->restore());
  EXPECT_TRUE(target().read(orders) == source().read(orders));
}

class OperatorRights : public OperatorSteps {
 protected:
  /// The target's user may do everything unless an ACL says otherwise.
  void SetUp() override {
    start({}, "super.users=User:root\nallow.everyone.if.no.acl.found=true\n");
    source().all(source().admin().delete_records({{orders, offset(1)}}));
    source().all(source().admin().alter_client_quotas({{{{"user", "shop"}}, {{"producer_byte_rate", 1000}}}}));
    source().all(source().admin().alter_configs(
        {{{client::resource_type::group, "billing"}, {{.name = "consumer.session.timeout.ms", .value = "50000"}}}}));
  }
  static client::acl_binding own_acl(client::acl_resource resource, const std::string& name,
                                     client::acl_operation operation = client::acl_operation::all) {
    const bool is_grant = operation == client::acl_operation::all;
    return {.resource = resource,
            .name = name,
            .principal = "User:ANONYMOUS",
            .operation = operation,
            .permission = is_grant ? client::acl_permission::allow : client::acl_permission::deny};
  }
  void expect_refusal(const std::string& words) {
    const auto done = sites->restore();
    ASSERT_FALSE(done) << words;
    EXPECT_THAT(done.error().message, HasSubstr(words));
    EXPECT_FALSE(must(sites->time.wait(target().admin().describe_topics({"orders"}))).at("orders"));
  }
};

TEST_F(OperatorRights, EachMissingRightStopsARestoreBeforeItsFirstWrite) {
  using client::acl_operation;
  using client::acl_resource;
  source().add_acls({read_acl("shop", "payments")});
  must(sites->back_up());
  const std::map<acl_resource, std::string> names{
      {acl_resource::topic, "orders"}, {acl_resource::group, "billing"}, {acl_resource::cluster, "kafka-cluster"}};
  for (const auto& [resource, name] : names) target().add_acls({own_acl(resource, name)});
  const std::tuple<acl_resource, acl_operation, std::string> rights[] = {
      {acl_resource::topic, acl_operation::write, "Write on the topic 'orders'"},
      {acl_resource::topic, acl_operation::read, "Read on the topic"},
      {acl_resource::topic, acl_operation::remove, "Delete on the topic"},
      {acl_resource::topic, acl_operation::alter_configs, "AlterConfigs on the topic"},
      {acl_resource::group, acl_operation::read, "Read on the group 'billing'"},
      {acl_resource::group, acl_operation::alter_configs, "AlterConfigs on the group"},
      {acl_resource::cluster, acl_operation::alter_configs, "AlterConfigs on the cluster"}};
  for (const auto& [resource, operation, words] : rights) {
    const client::acl_binding denial = own_acl(resource, names.at(resource), operation);
    target().add_acls({denial});
    expect_refusal(words);
    target().remove_acl(denial);
    EXPECT_EQ(target().acls().size(), names.size());
  }
  must(sites->restore());
}

TEST_F(OperatorRights, TheBackupsAclsMayTakeRightsAwayOrGiveThem) {
  source().add_acls({read_acl("shop", "orders")});
  must(sites->back_up());
  expect_refusal("only the ACLs are restored");
  target().add_acls({own_acl(client::acl_resource::cluster, "kafka-cluster")});
  source().add_acls({own_acl(client::acl_resource::topic, "orders")});
  back_up_and_restore();
  EXPECT_EQ(target().read(orders), source().read(orders));
}

/// The parameter is the number of records that the older metadata knows of.
class OperatorRollback : public OperatorSteps, public ::testing::WithParamInterface<int> {};

TEST_P(OperatorRollback, ABackupSkipsNoSegmentThatOlderMetadataHasForgotten) {
  start({},
        "remote.log.storage.system.enable=true\nmoldau.tiering.url=simulated\n"
        "remote.log.manager.task.interval.ms=500\nlog.retention.check.interval.ms=500\n");
  target().create("orders", 1,
                  {{"remote.storage.enable", "true"}, {"segment.bytes", "1048576"}, {"local.retention.bytes", "1"}});
  record_map written;
  const auto fill = [&](int count) {
    for (int i = 0; i < count; ++i) written.merge(target().write(orders, {{"a", std::string(400'000, 'x')}}));
    world.run_for(30s);
  };
  testing::sim::disk& disk = sites->target_broker.host().disk();
  const auto metadata = [&] { return disk.image().root()->entries.at("data")->entries.at("__cluster_metadata-0"); };
  fill(GetParam());
  stop_target();
  const auto older = copy_tree(*metadata());
  start_target();
  // The producer ids move to a high range, which the rollback must skip too.
  target().all(
      target().admin().alter_configs({{{.name = "orders"}, {{.name = "moldau.origin", .value = "copied_ms=0"}}}}));
  fill(6);
  stop_target();
  *metadata() = *older;
  disk.put("/data/accept-older-metadata", {});
  sites->tiered_store.set_fault(scenarios::memory_store::fault::down);
  start_target();

  // Each offset that the store may have is neither skipped nor called deleted.
  const auto fetched = batch_client(target().options(), sites->time).fetch(orders, offset(GetParam() + 1), 1);
  ASSERT_FALSE(fetched);
  EXPECT_NE(fetched.error().code, errc::offset_out_of_range);
  sites->source.emplace(sites->time, target().options());
  EXPECT_FALSE(sites->back_up());
  sites->tiered_store.set_fault(scenarios::memory_store::fault::none);
  world.run_for(60s);
  std::uint64_t saved = 0;
  for (const piece& one : must(sites->back_up()).pieces()) saved += one.records;
  EXPECT_EQ(saved, written.size());
}

INSTANTIATE_TEST_SUITE_P(Each, OperatorRollback, ::testing::Values(0, 6));

}  // namespace
}  // namespace moldau::backup
