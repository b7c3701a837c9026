#include <gmock/gmock.h>

#include "server/coord/tests/consumer_driver.hpp"

namespace moldau::coord {
namespace {

using ::testing::HasSubstr;

class ConsumerGroups : public ::testing::Test {
 protected:
  ConsumerGroups() { on.set_topic("t", 4); }

  /// "a" has partitions 2 and 3, "b" has 0 and 1, both at epoch 3.
  void share_between_two() {
    on.beat({"a"});
    on.beat({"b"});
    on.beat({"a", 2});
    on.beat({.member = "a", .epoch = 2, .owned = on.partitions("t", {2, 3})});
    ASSERT_EQ(on.beat({"b", 3}).assignment, on.partitions("t", {0, 1}));
  }
  errc commit(std::string_view member, std::int32_t epoch, std::int32_t partition, transaction_writer by = {}) {
    return on.commit_code(
        {.member = member, .generation = epoch, .partition = partition, .id = on.id_of("t"), .transaction = by});
  }

  testing::consumer_driver on;
};

TEST_F(ConsumerGroups, GiveAPartitionAwayOnlyAfterItsOwnerHasRevokedIt) {
  const auto first = on.beat({"a"});
  EXPECT_EQ(first.member_epoch, 2);
  EXPECT_EQ(first.heartbeat_interval_ms, 5000);
  EXPECT_EQ(first.assignment, on.partitions("t", {0, 1, 2, 3}));
  EXPECT_EQ(on.group().state(), "Stable");

  EXPECT_EQ(on.beat({"b"}).assignment, partition_set());
  const auto revoking = on.beat({"a", 2});
  EXPECT_EQ(revoking.member_epoch, 2);
  EXPECT_EQ(revoking.assignment, on.partitions("t", {2, 3}));
  on.beat({"a", 2});
  on.beat({.member = "a", .epoch = 2, .owned = on.partitions("t", {1, 2, 3})});
  EXPECT_EQ(on.beat({"b", 3}).assignment, std::nullopt);
  EXPECT_EQ(on.group().state(), "Reconciling");

  EXPECT_EQ(on.beat({.member = "a", .epoch = 2, .owned = on.partitions("t", {2, 3})}).member_epoch, 3);
  EXPECT_EQ(on.beat({"b", 3}).assignment, on.partitions("t", {0, 1}));
  EXPECT_EQ(on.group().state(), "Stable");
  const std::size_t records = on.log.size();
  on.beat({"a", 3});
  EXPECT_EQ(on.log.size(), records);
}

TEST_F(ConsumerGroups, RespondOnlyOnceTheirRecordsAreCommitted) {
  const auto joined = on.send_beat({"a"});
  const auto repeated = on.send_beat({"a"});
  EXPECT_FALSE(*joined);
  EXPECT_FALSE(*repeated);
  on.commit();
  EXPECT_EQ(repeated->value().assignment, joined->value().assignment);
}

TEST_F(ConsumerGroups, StayUnchangedWhenTheLogRefusesARecord) {
  on.append_error = errc::not_enough_replicas;
  EXPECT_EQ(on.beat({"a"}).error, errc::coordinator_not_available);
  EXPECT_TRUE(on->list({}).empty());
  on.append_error = errc::none;
  on.beat({"a"});
  const std::string before = on.dump(*on);
  on.append_error = errc::not_enough_replicas;
  EXPECT_EQ(on.beat({"b"}).error, errc::coordinator_not_available);
  on.advance(46'000);
  EXPECT_EQ(on.dump(*on), before);
  on.append_error = errc::none;
  on.advance(1'000);
  EXPECT_EQ(on.group().state(), "Empty");
}

TEST_F(ConsumerGroups, AcceptThePreviousEpochAfterALostResponseAndFenceOthers) {
  share_between_two();
  EXPECT_EQ(on.beat({.member = "a", .epoch = 2, .owned = on.partitions("t", {2, 3})}).member_epoch, 3);
  EXPECT_EQ(on.beat({.member = "a", .epoch = 2, .owned = on.partitions("t", {1})}).error, errc::fenced_member_epoch);
  EXPECT_EQ(on.beat({"a", 2}).error, errc::fenced_member_epoch);
  EXPECT_EQ(on.beat({"a", 4}).error, errc::fenced_member_epoch);
  EXPECT_EQ(on.beat({"c", 3}).error, errc::unknown_member_id);
}

TEST_F(ConsumerGroups, RefuseInvalidRequests) {
  EXPECT_EQ(on.beat({""}).error, errc::invalid_request);
  EXPECT_EQ(on.beat({"a", -3}).error, errc::invalid_request);
  EXPECT_EQ(on.beat({"a", static_leave_epoch}).error, errc::invalid_request);
  EXPECT_EQ(on.beat({.member = "a", .owned = on.partitions("t", {0})}).error, errc::invalid_request);
  EXPECT_EQ(on.beat({.member = "a", .instance = " "}).error, errc::invalid_request);
  EXPECT_EQ(on.beat({.member = "a", .assignor = "sticky"}).error, errc::unsupported_assignor);
  EXPECT_EQ(on.beat({.member = "a", .regex = "(?=t)"}).error, errc::invalid_regular_expression);
  EXPECT_EQ(on.beat({"a", 1}).error, errc::group_id_not_found);
  EXPECT_TRUE(on.log.empty());
  EXPECT_EQ(on.beat({.member = "", .version = 0}).member_id.size(), 22U);
}

TEST_F(ConsumerGroups, RemoveMembersThatAreSilentOrKeepRevokedPartitions) {
  on.beat({"a"});
  on.beat({"b"});
  on.beat({"a", 2});
  on.advance(19'000);
  EXPECT_EQ(on.beat({"a", 2}).error, errc::none);
  on.advance(1'000);
  EXPECT_EQ(on.beat({"a", 2}).error, errc::unknown_member_id);
  EXPECT_EQ(on.beat({"b", 3}).assignment, on.partitions("t", {0, 1, 2, 3}));
  on.restart();
  on.advance(44'999);
  EXPECT_EQ(on.group().members().size(), 1U);
  on.advance(1);
  EXPECT_EQ(on.group().state(), "Empty");
}

TEST_F(ConsumerGroups, FollowTopicsThatGrowAndAreRecreated) {
  on.beat({"a"});
  on.set_topic("other", 1);
  EXPECT_EQ(on.beat({"a", 2}).member_epoch, 2);
  on.set_topic("t", 5);
  EXPECT_EQ(on.beat({"a", 2}).assignment, on.partitions("t", {0, 1, 2, 3, 4}));
  on.delete_topic("t");
  on.set_topic("t", 1);
  EXPECT_EQ(on.beat({"a", 3}).assignment, partition_set());
  EXPECT_EQ(on.beat({.member = "a", .epoch = 3, .owned = partition_set()}).assignment, on.partitions("t", {0}));
}

TEST_F(ConsumerGroups, MatchRegularExpressionsAgainstTopicsThatTheClientMayDescribe) {
  on.set_topic("orders-secret", 1);
  on.set_topic("old-orders-a", 1);
  const topic_rights rights{[](std::string_view topic) { return topic != "orders-secret"; }};
  const auto joined = on.beat({.member = "a", .regex = "orders-.*", .rights = rights});
  EXPECT_EQ(joined.assignment, partition_set());
  EXPECT_EQ(joined.member_epoch, 1);
  on.set_topic("orders-a", 1);
  const auto matched = on.beat({.member = "a", .epoch = 1, .rights = rights});
  EXPECT_EQ(matched.assignment, on.partitions("orders-a", {0}));

  on.change_cluster([](metadata::image& next) { next.acls.edit()[uuid()] = {}; });
  EXPECT_EQ(on.beat({"a", matched.member_epoch}).assignment.value().size(), 2U);
  on.beat({"a", leave_epoch});
  EXPECT_TRUE(on.group().regexes().empty());
}

TEST_F(ConsumerGroups, KeepAStaticMembersPartitionsForItsSuccessor) {
  on.beat({.member = "a", .instance = "i"});
  EXPECT_EQ(on.beat({.member = "b", .instance = "i"}).error, errc::unreleased_instance_id);
  EXPECT_EQ(on.beat({.member = "b", .epoch = 2, .instance = "i"}).error, errc::fenced_instance_id);
  EXPECT_EQ(on.beat({.member = "a", .epoch = static_leave_epoch, .instance = "i"}).member_epoch, static_leave_epoch);
  on.restart();
  const auto back = on.beat({.member = "b", .instance = "i"});
  EXPECT_EQ(back.member_epoch, 2);
  EXPECT_EQ(back.assignment, on.partitions("t", {0, 1, 2, 3}));
  EXPECT_EQ(on.group().members().size(), 1U);
  EXPECT_EQ(on.leave({{.instance_id = "i"}}).members, std::vector{errc::none});
  EXPECT_EQ(on.group().state(), "Empty");
}

TEST_F(ConsumerGroups, HonourTheirOwnConfigsWithinTheBrokersBounds) {
  on.settings.max_size = 2;
  on.change_cluster([](metadata::image& next) {
    next.configs.set({metadata::config_resource_type::group, "g"},
                     std::make_shared<const metadata::config_map>(
                         metadata::config_map{{"consumer.heartbeat.interval.ms", "7000"},
                                              {"consumer.session.timeout.ms", "90000"},
                                              {"consumer.assignment.interval.ms", "3000"}}));
  });
  EXPECT_EQ(on.beat({.member = "a", .assignor = "range"}).heartbeat_interval_ms, 7000);
  on.beat({"b"});
  EXPECT_EQ(on.beat({"c"}).error, errc::group_max_size_reached);
  on.advance(2'999);
  EXPECT_EQ(on.beat({"a", 2}).assignment, std::nullopt);
  EXPECT_EQ(on.group().state(), "Assigning");
  on.advance(1);
  EXPECT_EQ(on.beat({"a", 2}).assignment, on.partitions("t", {0, 1}));
  EXPECT_EQ(on->describe_consumer("g").assignor, "range");
  on.advance(56'999);
  EXPECT_NE(on.group().find("b"), nullptr);
  on.advance(1);
  EXPECT_EQ(on.group().find("b"), nullptr);
}

TEST_F(ConsumerGroups, TakeCommitsOfAnOlderEpochForPartitionsThatTheMemberHasKept) {
  share_between_two();
  EXPECT_EQ(commit("a", 3, 2), errc::none);
  EXPECT_EQ(commit("a", 2, 2), errc::none);
  EXPECT_EQ(commit("a", 2, 0), errc::stale_member_epoch);
  EXPECT_EQ(commit("b", 2, 0), errc::stale_member_epoch);
  EXPECT_EQ(commit("a", 4, 2), errc::stale_member_epoch);
  EXPECT_EQ(commit("", -1, 2), errc::unknown_member_id);
  EXPECT_EQ(on.commit_code({.member = "a", .generation = 3, .version = 8}), errc::unsupported_version);

  const transaction_writer producer{producer_id(7), producer_epoch(0)};
  EXPECT_EQ(commit("a", 2, 2, producer), errc::none);
  const auto commit_stale = [&](std::string_view group, std::int16_t version) {
    return on.commit_code({.group = group,
                           .member = "a",
                           .generation = 2,
                           .id = on.id_of("t"),
                           .version = version,
                           .transaction = producer});
  };
  EXPECT_EQ(commit_stale("g", 5), errc::illegal_generation);
  EXPECT_EQ(commit_stale("g", 6), errc::stale_member_epoch);
  EXPECT_EQ(commit_stale("missing", 5), errc::illegal_generation);
  EXPECT_EQ(commit_stale("missing", 6), errc::group_id_not_found);
  EXPECT_EQ(commit("c", 3, 0, producer), errc::unknown_member_id);
  EXPECT_EQ(commit("", -1, 0, producer), errc::none);

  errc fetched = errc::none;
  on->fetch_offsets({.group = "g", .member_id = "a", .member_epoch = 2}, on.now(),
                    [&](const fetch_result& out) { fetched = out.error; });
  EXPECT_EQ(fetched, errc::stale_member_epoch);
}

TEST_F(ConsumerGroups, AreListedDescribedAndDeletedOnceEmpty) {
  on.commit_code({.offset = 5});
  on.beat({"a"});
  on.beat({"b"});
  on.beat({"a", 2});
  EXPECT_EQ(on.fetched(), 5);
  EXPECT_EQ(on->list({}).at(0).type, "consumer");
  EXPECT_EQ(on->describe("g", 6).error, errc::group_id_not_found);
  const auto described = on->describe_consumer("g");
  EXPECT_EQ(described.members.at(0).assignment.at(0).partitions.size(), 4U);
  EXPECT_EQ(described.members.at(0).target.at(0).partitions.size(), 2U);

  const auto remove = [&] {
    const std::string_view id = "g";
    errc code = errc::unknown_server_error;
    on->remove_groups({&id, 1}, on.now(), [&](const std::vector<errc>& out) { code = out.at(0); });
    on.settle();
    return code;
  };
  EXPECT_EQ(remove(), errc::non_empty_group);
  on.beat({"a", leave_epoch});
  on.beat({"b", leave_epoch});
  EXPECT_EQ(remove(), errc::none);
  EXPECT_TRUE(on->list({}).empty());
  EXPECT_TRUE(on.replayed()->list({}).empty());
}

TEST_F(ConsumerGroups, KeepTheOffsetsOfSubscribedTopicsPastTheirRetention) {
  on.commit_code({.offset = 5});
  on.commit_code({.topic = "unread", .offset = 6});
  on.beat({"a"});
  for (int i = 0; i < 20; ++i) {
    on.clock_ms += 40'000;
    on.beat({"a", 2});
    on->poll({.monotonic_ms = on.clock_ms, .wall_ms = on.now().wall_ms + (std::int64_t{8} * 24 * 3'600'000)});
  }
  EXPECT_EQ(on.fetched("t"), 5);
  EXPECT_EQ(on.fetched("unread"), -1);
}

class GroupMigration : public ConsumerGroups {
 protected:
  /// A classic group whose one member has all partitions, in generation 1.
  std::string start_classic(std::string_view user_data = {}, std::optional<std::string_view> instance = {}) {
    const std::string metadata = on.subscription({"t"});
    auto joined = on.join({.instance = instance, .metadata = metadata});
    const std::string id = joined->value().member_id;
    if (!instance) on.join({.member = id, .metadata = metadata});
    on.sync({.member = id, .assignments = {{id, on.assignment(on.partitions("t", {0, 1, 2, 3}), user_data)}}});
    on.settle();
    return id;
  }
  /// Joins and syncs as a member of a consumer group; returns the assignment.
  partition_set rejoin(const std::string& id, const partition_set& owned) {
    const auto joined = on.join({.member = id, .metadata = on.subscription({"t"}, owned)});
    on.settle();
    generation = joined->value().generation;
    const auto synced = on.sync({.member = id, .generation = generation});
    on.settle();
    return on.assigned_in(synced->value());
  }

  std::int32_t generation = 1;
};

TEST_F(GroupMigration, MovesALiveGroupToTheConsumerProtocolAndBack) {
  const std::string old = start_classic();
  on.commit_code({.member = old, .generation = 1, .offset = 5});
  const auto joined = on.beat({"new"});
  EXPECT_EQ(joined.member_epoch, 2);
  EXPECT_EQ(joined.assignment, partition_set());
  EXPECT_EQ(on.dump(*on.replayed()), on.dump(*on));

  EXPECT_EQ(on.heartbeat(old, 1), errc::rebalance_in_progress);
  EXPECT_EQ(on.commit_code({.member = old, .generation = 1, .offset = 6, .version = 8}), errc::none);
  const partition_set kept = rejoin(old, on.partitions("t", {0, 1, 2, 3}));
  EXPECT_EQ(kept, on.partitions("t", {2, 3}));
  EXPECT_EQ(on.beat({"new", 2}).assignment, std::nullopt);
  EXPECT_EQ(rejoin(old, kept), kept);
  EXPECT_EQ(on.heartbeat(old, generation), errc::none);
  EXPECT_EQ(on.beat({"new", 2}).assignment, on.partitions("t", {0, 1}));

  on.beat({"new", leave_epoch});
  ASSERT_NE(on->find_classic("g"), nullptr);
  EXPECT_EQ(on.heartbeat(old, generation), errc::rebalance_in_progress) << "it keeps its generation";
  EXPECT_EQ(on.replayed()->find_classic("g")->members().size(), 1U);
  const auto led = on.join({.member = old, .metadata = on.subscription({"t"}, kept)});
  EXPECT_EQ(led->value().leader, old);
  EXPECT_EQ(on.fetched(), 6);
}

TEST_F(GroupMigration, ReplacesAStaticMemberInBothDirections) {
  const std::string old = start_classic({}, "i");
  const partition_set all = on.partitions("t", {0, 1, 2, 3});
  EXPECT_EQ(on.beat({.member = "new", .instance = "i"}).assignment, all);
  EXPECT_EQ(on.heartbeat(old, 1, "g", "i"), errc::fenced_instance_id);

  const auto joined = on.join({.instance = "i", .metadata = on.subscription({"t"})});
  on.settle();
  ASSERT_NE(on->find_classic("g"), nullptr);
  const auto synced = on.sync({.member = joined->value().member_id, .generation = joined->value().generation});
  EXPECT_EQ(on.assigned_in(synced->value()), all);
}

TEST_F(GroupMigration, KeepsThePartitionsThatACooperativeMemberHasYetToGiveUp) {
  const std::string old = start_classic();
  on.join({.member = old, .metadata = on.subscription({"t"}, on.partitions("t", {0, 1, 2, 3}))});
  on.sync({.member = old, .generation = 2, .assignments = {{old, on.assignment(on.partitions("t", {0}))}}});
  on.settle();
  EXPECT_EQ(on.beat({"new"}).assignment, partition_set());
}

TEST_F(GroupMigration, RefusesAGroupWhoseAssignorKeepsDataOfItsOwn) {
  const std::string old = start_classic("tasks");
  const auto refused = on.beat({"new"});
  EXPECT_EQ(refused.error, errc::group_id_not_found);
  EXPECT_THAT(refused.error_message, HasSubstr("custom assignor"));
  EXPECT_EQ(on.heartbeat(old, 1), errc::none);
}

TEST_F(GroupMigration, GivesAClassicMemberItsIdBeforeReadingItsSubscription) {
  on.beat({"new"});
  const auto asked = on.join({.metadata = ""});
  on.settle();
  const join_result first = asked->value();
  EXPECT_EQ(first.error, errc::member_id_required);
  const join_result second = on.join({.member = first.member_id, .metadata = ""})->value();
  EXPECT_EQ(second.error, errc::inconsistent_group_protocol);
  EXPECT_EQ(second.member_id, "");
}

TEST_F(GroupMigration, FollowsThePolicy) {
  const std::string old = start_classic();
  on.settings.may_upgrade = on.settings.may_downgrade = false;
  on.restart();
  EXPECT_THAT(on.beat({"new"}).error_message, HasSubstr("online upgrade is disabled"));

  on.settings.may_upgrade = true;
  on.restart();
  on.beat({"new"});
  rejoin(old, {});
  on.beat({"new", leave_epoch});
  ASSERT_NE(on->find_consumer("g"), nullptr);
  EXPECT_EQ(on.heartbeat(old, generation), errc::rebalance_in_progress) << "nobody else computes the assignment";
  EXPECT_EQ(rejoin(old, {}).size(), 4U);

  on.settings.may_upgrade = false;
  on.restart();
  EXPECT_EQ(on.join({.metadata = on.subscription({"t"})})->value().error, errc::inconsistent_group_protocol);
}

}  // namespace
}  // namespace moldau::coord
