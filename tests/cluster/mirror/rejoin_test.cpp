// The way back, and the end of a rehearsal.
#include "tests/cluster/mirror/handover.hpp"

namespace moldau::mirror {
namespace {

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

TEST_F(MirrorHandover, ARejoinNamesATopicThatTheStandbyHasDeletedButNoExcludedOne) {
  start();
  east().create("scratch", 1);
  east().write(orders, {{"a", "1"}});
  must(mirror_once({.excluded = {"orders,scratch"}}));
  promote();
  west().create("orders", 1);
  west().all(west().admin().delete_topics({"payments"}));
  const rejoin_plan plan = must(sites->rejoin(sites->west, sites->east, false));
  EXPECT_THAT(plan.notes, ElementsAre(HasSubstr("keeps them: payments.")));
  EXPECT_THAT(plan.unrelated, ElementsAre());
}

TEST_F(MirrorHandover, ARejoinNamesTheFiltersThatAnEarlyMirrorKeepsItFromPassingOn) {
  start();
  east().write(orders, {{"a", "1"}});
  must(mirror_once({.excluded = {"scratch"}}));
  promote();
  EXPECT_FALSE(sites->mirror_once(sites->west, sites->east));
  EXPECT_THAT(must(sites->rejoin(sites->west, sites->east, false)).notes,
              ElementsAre(HasSubstr("--exclude 'scratch'")));
}

TEST_F(MirrorHandover, ARejoinNamesAGrantWhoseRevocationNeverArrived) {
  start();
  east().add_acls({read_acl("alice", "orders"), read_acl("bob", "orders")});
  must(mirror_once());
  east().remove_acl(read_acl("alice", "orders"));
  must(sites->promote(nullptr, sites->west));
  EXPECT_THAT(must(sites->rejoin(sites->west, sites->east, false)).notes, ElementsAre(HasSubstr("alice")));
}

TEST_F(MirrorHandover, ARejoinNamesARevokedGrantThatBothSitesHadBeforeTheMirror) {
  start();
  for (auto* site : {&east(), &west()})
    site->add_acls({read_acl("eve", "orders"), read_acl("ann", "orders"), read_acl("late", "orders")});
  // These are copied, filtered out, or for another topic.
  east().add_acls({read_acl("bob", "orders"), read_acl("old", "orders"), read_acl("cat", "payments")});
  must(mirror_once({.topics = {"orders"}, .excluded_principals = {"old"}}));
  east().remove_acl(read_acl("ann", "orders"));
  must(sites->promote(nullptr, sites->west));
  for (const char* user : {"eve", "bob"}) west().remove_acl(read_acl(user, "orders"));
  EXPECT_THAT(must(sites->rejoin(sites->west, sites->east, false)).notes,
              ElementsAre(HasSubstr("the destination gets it too: Allow User:ann"),
                          HasSubstr("remove it at the destination too: Allow User:eve")));

  east().remove_acl(read_acl("eve", "orders"));
  must(sites->mirror_once(sites->west, sites->east));
  west().remove_acl(read_acl("late", "orders"));
  must(sites->promote(&sites->west, sites->east));
  EXPECT_THAT(must(sites->rejoin(sites->east, sites->west, false)).notes,
              ::testing::AllOf(::testing::Contains(HasSubstr("gets it too: Allow User:late")),
                               ::testing::Each(::testing::Not(HasSubstr("User:eve")))));
}

TEST_F(MirrorHandover, ASecondWayBackNamesATopicThatItsRejoinLeftOut) {
  start();
  const auto go_back = [&] {
    must(sites->rejoin(sites->west, sites->east, false));
    must(sites->mirror_once(sites->west, sites->east));
    must(sites->promote(&sites->west, sites->east));
  };
  east().write(payments, {{"a", "1"}});
  must(mirror_once());
  promote();
  go_back();
  must(sites->rejoin(sites->east, sites->west, false));
  must(mirror_once());
  promote();
  west().write(payments, {{"b", "2"}});
  must(sites->run_command(&sites->west, sites->east, [](site* from, site& to) -> rt::task<result<void>> {
    scope chosen{.topics = {"orders"}};
    MOLDAU_CO_TRY(co_await rejoin(*from, to, std::move(chosen), {}));
    co_return result<void>();
  }));
  EXPECT_FALSE(sites->mirror_once(sites->west, sites->east));
  const auto refused = sites->promote(&sites->west, sites->east, {.wait_ms = 1000});
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("'payments' isn't mirrored"));
  go_back();
  EXPECT_EQ(east().read(payments), west().read(payments));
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

TEST_F(MirrorHandover, ARejoinCountsTheRecordsBehindAnOpenTransaction) {
  start();
  must(mirror_once());
  begin_transaction();
  must(sites->time.wait(open->send({.topic = "orders", .key = as_bytes("open")})));
  east().write(orders, {{"a", "1"}, {"b", "2"}});
  must(sites->promote(nullptr, sites->west));
  EXPECT_EQ(must(sites->rejoin(sites->west, sites->east, true)).lost_records, 3);
}

}  // namespace
}  // namespace moldau::mirror
