// Single cases between two simulated clusters of one node each.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>

#include "admin/mirror/log_calls.hpp"
#include "admin/mirror/records/partition_copy.hpp"
#include "admin/mirror/topics.hpp"
#include "moldau/client/transaction.hpp"
#include "tests/cluster/mirror/sites.hpp"

namespace moldau::mirror {
namespace {

using ::testing::HasSubstr;
using writing = backup::cluster_client::writing;

class MirrorCases : public ::testing::Test {
 protected:
  result<void> mirror_once() { return sites.mirror_once(sites.east, sites.west); }
  std::string problem_of_mirror() {
    const result<void> done = mirror_once();
    return done ? "" : done.error().message;
  }
  result<client::delivery> produce_to_west(const topic_partition& to, std::string client_id = "producer") {
    client::producer_options options{.client = west.options()};
    options.client.client_id = std::move(client_id);
    client::producer producer = must(client::producer::make(std::move(options)));
    auto out = sites.time.wait(producer.send({.topic = to.topic, .partition = to.partition, .value = as_bytes("own")}));
    must(sites.time.wait(producer.close()));
    return out;
  }
  result<void> alter(backup::cluster_client& at, const std::string& topic, client::config_change change) {
    const client::config_resource resource{.name = topic};
    return must(sites.time.wait(at.admin().alter_configs({{resource, {std::move(change)}}}))).at(resource);
  }
  /// Writes until compaction has removed the record at that offset from the source.
  void compact_away(std::int64_t at) {
    sites.await("compaction", [&] {
      east.write(table, {{"filler", "x"}});
      return !east.read(table).contains(at);
    });
  }

  const topic_partition orders{"orders", partition_id(0)};
  const topic_partition table{"table", partition_id(0)};
  const std::map<std::string, std::string> compacted{{"cleanup.policy", "compact"},
                                                     {"segment.ms", "1"},
                                                     {"min.cleanable.dirty.ratio", "0"},
                                                     {"delete.retention.ms", "100"}};
  testing::sim::simulator world{1};
  two_sites sites{world, 1};
  backup::cluster_client& east = *sites.east.client;
  backup::cluster_client& west = *sites.west.client;
};

TEST_F(MirrorCases, KeepsOffsetsAndTheEndAcrossTransactionsAndDeletedRecords) {
  east.create("orders", 1);
  east.write(orders, {{"a", "1"}, {"b", "2"}, {"c", "3"}}, writing::committed);
  east.write(orders, {{"d", "aborted"}}, writing::aborted);
  east.write(orders, {{"e", "4"}}, writing::committed);
  east.all(east.admin().delete_records({{orders, offset(1)}}));
  east.commit("billing", orders, 2);
  east.commit("queue", orders, 6);
  must(mirror_once());
  EXPECT_EQ(west.read(orders), (backup::record_map{{1, {"b", "2"}}, {2, {"c", "3"}}, {6, {"e", "4"}}}));
  EXPECT_EQ(west.start_of(orders), 1);
  EXPECT_EQ(west.end_of(orders), 8);
  EXPECT_EQ(west.offsets_of("billing").at(orders), 2);
  EXPECT_EQ(west.offsets_of("queue").at(orders), 6);
}

TEST_F(MirrorCases, AMirroredTopicRefusesEveryOtherWriter) {
  east.create("orders", 1);
  east.write(orders, {{"a", "1"}});
  must(mirror_once());
  EXPECT_THAT(produce_to_west(orders).error().message, HasSubstr("read-only mirror"));
  EXPECT_EQ(must(sites.time.wait(west.admin().delete_records({{orders, offset(1)}}))).at(orders).error().code,
            errc::policy_violation);
  const std::string marker = west.setting("orders", "moldau.mirror");
  EXPECT_FALSE(produce_to_west(orders, "a@moldau-mirror-" + config::mirror_marker::parse(marker).value().owner));
  EXPECT_FALSE(alter(west, "orders", {"moldau.mirror", client::config_change::operation::remove}));
  EXPECT_FALSE(alter(west, "orders", {.name = "moldau.mirror", .value = config::mirror_marker().to_text()}));
  EXPECT_EQ(west.setting("orders", "moldau.mirror"), marker);

  // The abort's marker must not take an offset.
  client::producer producer = must(client::producer::make({.client = west.options(), .transactional_id = "early"}));
  must(must(sites.time.wait(producer.init_transactions().nested())));
  client::transaction open = must(producer.begin_transaction());
  EXPECT_FALSE(sites.time.wait(open.send({.topic = "orders", .value = as_bytes("own")})));
  must(must(sites.time.wait(open.abort().nested())));
  must(sites.time.wait(producer.close()));
  sites.time.sleep_ms(1000);
  EXPECT_EQ(west.end_of(orders), 1);

  must(sites.promote(&sites.east, sites.west));
  EXPECT_EQ(must(produce_to_west(orders)).offset, offset(1));
  EXPECT_EQ(west.setting("orders", "moldau.mirror"), "absent");
}

rt::task<result<void>> write_as_former_mirror(site& at, topic_partition to, std::vector<errc>& codes) {
  const std::vector<std::byte> field = begin_append(offset(1));
  std::map<topic_partition, bytes_view> appends{{to, field}};
  const auto code_of = [](const auto& done) { return done ? errc::none : done.error().code; };
  codes.push_back(code_of((co_await append_batches(at, appends, persistence::until_timeout)).at(to)));
  std::map<topic_partition, offset> starts{{to, offset(1)}};
  std::map<topic_partition, client::committed_offset> offsets{{to, {.offset = offset(1)}}};
  codes.push_back(code_of(co_await at.wait_for_all(at.admin().delete_records(starts))));
  codes.push_back(code_of(co_await at.wait_for_all(at.admin().alter_group_offsets("billing", offsets))));
  codes.push_back(code_of(co_await at.wait_for_all(at.admin().alter_share_group_offsets("queue", starts))));
  std::map<std::string, client::new_partitions> totals{{to.topic, {.total = 2}}};
  codes.push_back(code_of(co_await at.wait_for_all(at.admin().create_partitions(totals))));
  co_return result<void>();
}

TEST_F(MirrorCases, BrokersFenceAMirrorThatDoesNotOwnTheTopic) {
  east.create("orders", 1);
  east.write(orders, {{"a", "1"}});
  must(mirror_once());
  for (int round = 0; round < 2; ++round) {
    std::vector<errc> codes;
    must(sites.run_command(nullptr, sites.west,
                           [&](site*, site& at) { return write_as_former_mirror(at, orders, codes); }));
    EXPECT_EQ(codes, std::vector(5, errc::policy_violation));
    must(sites.promote(nullptr, sites.west));
  }
}

TEST_F(MirrorCases, ACopyGetsPartitionsOnlyFromItsMirrorUntilItIsPromoted) {
  east.create("orders", 1);
  west.create("own", 1);
  must(mirror_once());
  for (const bool validates_only : {true, false}) {
    const auto done = must(sites.time.wait(
        west.admin().create_partitions({{"orders", {.total = 2}}, {"own", {.total = 2}}}, validates_only)));
    ASSERT_FALSE(done.at("orders"));
    EXPECT_EQ(done.at("orders").error().code, errc::policy_violation);
    EXPECT_THAT(done.at("orders").error().message, HasSubstr("read-only mirror"));
    EXPECT_TRUE(done.at("own"));
  }
  must(sites.promote(&sites.east, sites.west));
  west.all(west.admin().create_partitions({{"orders", {.total = 2}}}));
}

TEST_F(MirrorCases, ASecondMirrorEndsTheFirst) {
  east.create("orders", 1);
  const mirror_process& first = sites.start_mirror(sites.east, sites.west);
  sites.time.sleep_ms(3000);
  east.write(orders, {{"a", "1"}});
  must(mirror_once());
  sites.await("the first ends", [&] { return first.outcome.has_value(); });
  EXPECT_EQ(first.outcome->error().code, errc::fenced_instance_id);
  EXPECT_EQ(west.read(orders), east.read(orders));
}

TEST_F(MirrorCases, StopsAPartitionWhoseSourceWasRestoredAndHasGrownAgain) {
  east.create("orders", 1);
  east.write(orders, {{"a", "1"}});
  const auto restore = sites.snapshot(sites.east);
  const backup::record_map lost = east.write(orders, {{"b", "old history"}});
  must(mirror_once());
  restore();
  east.write(orders, {{"b", "new history"}});
  east.write(orders, {{"c", "new history"}});
  EXPECT_THAT(problem_of_mirror(), HasSubstr("orders-0 is stopped"));
  // It stays stopped when the evidence is gone.
  east.all(east.admin().delete_records({{orders, offset(3)}}));
  EXPECT_THAT(problem_of_mirror(), HasSubstr("orders-0 is stopped"));
  EXPECT_EQ(west.end_of(orders), 2);
  EXPECT_EQ(west.read(orders).at(1), lost.at(1));
  EXPECT_EQ(sites.status_of(sites.west).topics.at("orders").state_name(), "stopped");
  EXPECT_THAT(sites.promote(&sites.east, sites.west, {.wait_ms = 0}).error().message, HasSubstr("history has changed"));

  west.all(west.admin().delete_topics({"orders"}));
  must(mirror_once());
  EXPECT_EQ(west.start_of(orders), 3);
  EXPECT_EQ(west.end_of(orders), 3);
}

TEST_F(MirrorCases, ARunningMirrorStopsWhenItsSourceLosesRecords) {
  east.create("orders", 1);
  east.write(orders, {{"a", "1"}});
  const auto restore = sites.snapshot(sites.east);
  east.write(orders, {{"b", "old history"}});
  sites.start_mirror(sites.east, sites.west);
  sites.time.sleep_ms(3000);
  ASSERT_EQ(west.end_of(orders), 2);
  restore();
  sites.await("the partition stops", [&] { return sites.has_noted("orders-0 is stopped"); });
}

TEST_F(MirrorCases, NoticesARestoreByAKeyThatTheLostHistoryDeletedLongAgo) {
  east.create("table", 1, compacted);
  east.write(table, {{"revived", "1"}});
  east.write(table, {{"common", "1"}});
  const auto restore = sites.snapshot(sites.east);
  east.write(table, {{"revived", std::nullopt}});
  compact_away(2);
  must(mirror_once());
  const std::int64_t end = west.end_of(table);
  restore();
  while (east.end_of(table) < end) east.write(table, {{"filler", "x"}});
  compact_away(end - 1);
  EXPECT_THAT(problem_of_mirror(), HasSubstr("table-0 is stopped"));
  EXPECT_TRUE(sites.has_noted("the copy lacks its record at offset 0"));
  EXPECT_EQ(west.end_of(table), end);
}

TEST_F(MirrorCases, AStrictMirrorGoesOnOnlyWithARecordOfTheLastBatch) {
  const auto strictly = [&] { return sites.mirror_once(sites.east, sites.west, {.has_strict_history = true}); };
  east.create("table", 1, compacted);
  east.write(table, {{"filler", "x"}, {"kept", "1"}});
  must(strictly());
  compact_away(0);
  must(strictly());
  EXPECT_TRUE(sites.has_noted("table-0 goes on: the source has confirmed its records"));

  const std::int64_t end = west.end_of(table);
  compact_away(end - 1);
  for (int start = 0; start < 2; ++start) EXPECT_FALSE(strictly());
  EXPECT_TRUE(sites.has_noted("it goes on with strict.history=false"));
  EXPECT_EQ(west.end_of(table), end);
  must(mirror_once());
  EXPECT_EQ(last_values(west.read(table)), last_values(east.read(table)));
  must(strictly());
}

TEST_F(MirrorCases, LeavesTheCopyOfATopicThatWasDeletedOrCreatedAgain) {
  east.create("orders", 1);
  const backup::record_map old = east.write(orders, {{"a", "1"}});
  must(mirror_once());
  east.all(east.admin().delete_topics({"orders"}));
  EXPECT_THAT(problem_of_mirror(), HasSubstr("no longer has it"));
  east.create("orders", 1);
  east.write(orders, {{"a", "1"}, {"b", "2"}});
  EXPECT_THAT(problem_of_mirror(), HasSubstr("created again"));
  EXPECT_EQ(west.read(orders), old);
}

TEST_F(MirrorCases, TakesOverAnEmptyTopicButNoneWithRecords) {
  for (backup::cluster_client* at : {&east, &west}) {
    at->create("orders", 1);
    at->create("table", 1);
    at->write(table, {{"a", at == &east ? "east" : "west"}});
  }
  east.write(orders, {{"a", "1"}});
  EXPECT_THAT(problem_of_mirror(), HasSubstr("topic table: the destination has this topic, with its own records"));
  EXPECT_EQ(west.read(orders), east.read(orders));
  EXPECT_TRUE(produce_to_west(table));
  EXPECT_THAT(sites.promote(&sites.east, sites.west, {.wait_ms = 0}).error().message,
              HasSubstr("'table' isn't mirrored"));
}

TEST_F(MirrorCases, StopsWhenATombstoneExpiredBeforeItWasCopied) {
  east.create("table", 1, compacted);
  east.write(table, {{"kept", "1"}});
  east.write(table, {{"deleted", "1"}});
  must(mirror_once());
  // Compaction alone is no reason to stop.
  compact_away(east.write(table, {{"filler", "x"}}).begin()->first);
  must(mirror_once());
  compact_away(east.write(table, {{"deleted", std::nullopt}}).begin()->first);
  EXPECT_THAT(problem_of_mirror(), HasSubstr("table-0 is stopped"));
  EXPECT_TRUE(sites.has_noted("the key at offset 1 was deleted at the source"));
}

TEST_F(MirrorCases, ATombstoneThatIsCopiedLateGetsItsFullRetention) {
  east.create("table", 1, compacted);
  must(alter(east, "table", {.name = "delete.retention.ms", .value = "120000"}));
  east.write(table, {{"deleted", "1"}});
  east.write(table, {{"deleted", std::nullopt}});
  compact_away(0);
  sites.time.sleep_ms(100'000);
  sites.start_mirror(sites.east, sites.west);
  compact_away(1);
  const auto has_tombstone_after = [&](int seconds) {
    for (; seconds > 0; seconds -= 5) {
      east.write(table, {{"filler", "x"}});
      sites.time.sleep_ms(5000);
    }
    return west.read(table).contains(1);
  };
  EXPECT_TRUE(has_tombstone_after(40));
  EXPECT_FALSE(has_tombstone_after(120));
}

TEST_F(MirrorCases, ReportsRecordsThatTheSourceDeletedFirst) {
  east.create("orders", 1);
  east.write(orders, {{"a", "1"}});
  must(mirror_once());
  east.write(orders, {{"b", "2"}, {"c", "3"}, {"d", "4"}});
  east.all(east.admin().delete_records({{orders, offset(3)}}));
  must(mirror_once());
  EXPECT_TRUE(sites.has_noted("deleted the offsets 1 to 2 of orders-0"));
  EXPECT_EQ(west.read(orders), (backup::record_map{{3, {"d", "4"}}}));
}

TEST_F(MirrorCases, TheCopyOutlastsItsRetentionWhileTheSourceIsDown) {
  east.create("orders", 1, {{"retention.ms", "20000"}});
  east.write(orders, {{"a", "1"}});
  must(mirror_once());
  sites.east.brokers.front()->host().kill();
  sites.time.sleep_ms(60'000);
  EXPECT_EQ(west.start_of(orders), 0);
  must(sites.promote(nullptr, sites.west));
  sites.await("retention applies", [&] { return west.start_of(orders) == 1; });
}

TEST_F(MirrorCases, FollowsTopicsPartitionsAndSettings) {
  east.create("orders", 1, {{"retention.bytes", "1000000"}, {"min.insync.replicas", "1"}});
  sites.start_mirror(sites.east, sites.west, {.copied = {.excluded = {"scratch.*"}}});
  sites.time.sleep_ms(3000);
  EXPECT_EQ(west.setting("orders", "retention.bytes"), "1000000");
  east.create("table", 1, compacted);
  east.create("scratch-1", 1);
  east.all(east.admin().create_partitions({{"orders", {.total = 2}}}));
  must(alter(east, "orders", {"retention.bytes", client::config_change::operation::remove}));
  must(alter(east, "orders", {.name = "segment.ms", .value = "60000"}));
  const topic_partition added{"orders", partition_id(1)};
  const backup::record_map written = east.write(added, {{"a", "1"}});
  sites.time.sleep_ms(6000);
  EXPECT_EQ(west.read(added), written);
  EXPECT_EQ(west.setting("orders", "retention.bytes"), "-1");
  EXPECT_EQ(west.setting("orders", "segment.ms"), "60000");
  EXPECT_EQ(west.setting("table", "cleanup.policy"), "compact");
  EXPECT_EQ(sites.status_of(sites.west).topics.size(), 2U);
}

TEST_F(MirrorCases, FollowsAGroupBackwardsButKeepsOffsetsCommittedAtTheDestination) {
  east.create("orders", 1);
  east.write(orders, {{"a", "1"}, {"b", "2"}, {"c", "3"}, {"d", "4"}});
  for (const char* group : {"reset", "moved", "queue"}) east.commit(group, orders, 2);
  east.commit("beyond", orders, 99);
  must(mirror_once());
  west.commit("moved", orders, 3);
  east.commit("moved", orders, 4);
  east.commit("reset", orders, 0);
  east.commit("queue", orders, 3);
  must(mirror_once());
  for (const auto& [group, position] :
       std::map<std::string, int>{{"moved", 3}, {"reset", 0}, {"queue", 3}, {"beyond", 4}})
    EXPECT_EQ(west.offsets_of(group).at(orders), position) << group;
  EXPECT_EQ(sites.status_of(sites.west).links.begin()->second.kept_groups, std::set<std::string>{"moved"});
}

TEST_F(MirrorCases, PromotesOneTopicWithoutLagWhileTheOthersGoOn) {
  east.create("orders", 1);
  east.create("table", 1);
  must(mirror_once());
  east.write(orders, {{"a", "1"}});
  EXPECT_THAT(sites.promote(&sites.east, sites.west, {.topics = {"orders"}, .wait_ms = 2000}).error().message,
              HasSubstr("orders-0 ends at offset 1 at the source, and at 0 at the destination. The mirror must run"));
  EXPECT_FALSE(produce_to_west(orders));
  sites.start_mirror(sites.east, sites.west);
  must(sites.promote(&sites.east, sites.west, {.topics = {"orders"}}));
  west.all(west.admin().delete_topics({"orders"}));
  const backup::record_map written = east.write(table, {{"a", "1"}});
  sites.time.sleep_ms(6000);
  EXPECT_EQ(west.read(table), written);
  EXPECT_FALSE(sites.status_of(sites.west).topics.contains("orders"));
}

TEST_F(MirrorCases, NamesTheOpenTransactionThatHoldsAPartitionBack) {
  east.create("orders", 1);
  east.write(orders, {{"a", "1"}});
  client::producer producer = must(client::producer::make(
      {.client = east.options(), .transactional_id = "slow", .transaction_timeout_ms = 600'000}));
  must(must(sites.time.wait(producer.init_transactions().nested())));
  client::transaction open = must(producer.begin_transaction());
  must(sites.time.wait(open.send({.topic = "orders", .key = as_bytes("b"), .value = as_bytes("2")})));
  sites.start_mirror(sites.east, sites.west);
  const auto count_notes = [&] {
    return std::ranges::count_if(sites.notes, [](const std::string& note) {
      return note.contains("orders-0 waits for a transaction at the source that is open at offset 1");
    });
  };
  sites.time.sleep_ms(30'000);
  EXPECT_EQ(count_notes(), 0);
  sites.time.sleep_ms(150'000);
  EXPECT_EQ(count_notes(), 1);
  EXPECT_THAT(sites.promote(&sites.east, sites.west, {.wait_ms = 2000}).error().message,
              HasSubstr("and at 1 at the destination. A transaction is open at offset 1"));

  must(must(sites.time.wait(open.commit().nested())));
  must(sites.promote(&sites.east, sites.west));
  EXPECT_EQ(west.read(orders), (backup::record_map{{0, {"a", "1"}}, {1, {"b", "2"}}}));
  must(sites.time.wait(producer.close()));
}

TEST_F(MirrorCases, ARejoinDiscardsOnlyWithConsent) {
  east.create("orders", 1);
  east.create("table", 1);
  east.write(table, {{"a", "1"}}, writing::committed);
  must(mirror_once());
  east.write(orders, {{"a", "never copied"}});
  must(sites.promote(nullptr, sites.west));
  west.write(orders, {{"a", "west"}});
  west.write(table, {{"b", "west"}});
  EXPECT_EQ(sites.rejoin(sites.west, sites.east, false).error().code, errc::cancelled);
  EXPECT_EQ(east.read(orders).at(0).value, "never copied");
  const rejoin_plan plan = must(sites.rejoin(sites.west, sites.east, true));
  EXPECT_EQ(plan.kept, std::vector<std::string>{"table"});
  EXPECT_THAT(plan.discarded.at("orders").front(), HasSubstr("orders-0 has the offsets 0 to 0"));
  EXPECT_EQ(plan.lost_records, 1);
  must(sites.mirror_once(sites.west, sites.east));
  for (const topic_partition& one : {orders, table}) EXPECT_EQ(east.read(one), west.read(one));

  // The first direction works again after the next promotion.
  must(sites.promote(&sites.west, sites.east));
  east.write(table, {{"c", "east"}});
  EXPECT_EQ(must(sites.rejoin(sites.east, sites.west, false)).kept.size(), 2U);
  must(mirror_once());
  EXPECT_EQ(west.read(table), east.read(table));
}

TEST_F(MirrorCases, ARejoinCountsCommittedRecordsFromTheFirstDifference) {
  east.create("orders", 1);
  east.create("table", 1);
  east.write(orders, {{"a", "shared"}});
  east.write(table, {{"a", "shared"}});
  const auto restore = sites.snapshot(sites.east);
  east.write(orders, {{"b", "old"}, {"c", "old"}});
  east.write(table, {{"b", "only at the standby"}});
  must(mirror_once());
  must(sites.promote(nullptr, sites.west));
  restore();
  east.write(orders, {{"b", "new"}, {"c", "new"}});
  east.write(orders, {{"d", "new"}}, writing::aborted);
  east.write(orders, {{"e", "new"}});
  const rejoin_plan plan = must(sites.rejoin(sites.west, sites.east, true));
  EXPECT_EQ(plan.discarded.at("orders"),
            std::vector<std::string>{
                "orders-0 has the offsets 1 to 5, where the source has another history: 3 records would be lost"});
  // A log that has only lost its end has nothing that the source lacks.
  EXPECT_EQ(plan.kept, std::vector<std::string>{"table"});
  must(sites.mirror_once(sites.west, sites.east));
  for (const topic_partition& one : {orders, table}) EXPECT_EQ(east.read(one), west.read(one));
}

TEST_F(MirrorCases, ARejoinKeepsATopicWhoseRetentionHasRunFurtherButNoGroupSkipsRecords) {
  east.create("orders", 1);
  east.write(orders, {{"a", "1"}, {"b", "2"}, {"c", "3"}});
  east.commit("billing", orders, 1);
  must(mirror_once());
  must(sites.promote(nullptr, sites.west));
  east.all(east.admin().delete_records({{orders, offset(2)}}));
  west.write(orders, {{"d", "4"}});
  const rejoin_plan plan = must(sites.rejoin(sites.west, sites.east, false));
  EXPECT_EQ(plan.kept, std::vector<std::string>{"orders"});
  EXPECT_THAT(plan.other_starts, ::testing::ElementsAre(HasSubstr("orders-0 has deleted the offsets 0 to 1")));

  const auto names_group = HasSubstr("the group 'billing' has yet to read the offsets of orders-0 below 2");
  EXPECT_THAT(sites.mirror_once(sites.west, sites.east).error().message, names_group);
  EXPECT_THAT(sites.promote(&sites.west, sites.east, {.wait_ms = 0}).error().message, names_group);
  west.commit("billing", orders, 2);
  must(sites.promote(&sites.west, sites.east));
  EXPECT_EQ(east.read(orders), (backup::record_map{{2, {"c", "3"}}, {3, {"d", "4"}}}));
  EXPECT_EQ(east.offsets_of("billing").at(orders), 2);
  EXPECT_THAT(sites.notes, ::testing::Contains(HasSubstr("the copy of orders-0 lacks the offsets 0 to 1")));
}

TEST_F(MirrorCases, KeepsToItsRateLimit) {
  east.create("orders", 1);
  for (int i = 0; i < 20; ++i) east.write(orders, {{"a", std::string(1000, 'x')}});
  const rt::duration began = world.now();
  must(sites.mirror_once(sites.east, sites.west, {.bytes_per_second = 1000}));
  EXPECT_GT(world.now() - began, std::chrono::seconds(20));
  EXPECT_LT(world.now() - began, std::chrono::seconds(30));
}

TEST_F(MirrorCases, APartitionThatWaitsForItsTurnIsNotStuck) {
  east.create("orders", 30);
  for (partition_id i(0); i < partition_id(30); ++i) east.write({"orders", i}, {{"a", std::string(1000, 'x')}});
  must(sites.mirror_once(sites.east, sites.west, {.bytes_per_second = 1000}));
  EXPECT_FALSE(sites.has_noted("no progress"));
}

TEST(MirrorHistory, AnUncleanElectionStopsThePartition) {
  testing::sim::simulator world(1);
  two_sites sites(world, 3);
  backup::cluster_client& east = *sites.east.client;
  const topic_partition orders{"orders", partition_id(0)};
  east.all(east.admin().create_topics(
      {{.name = "orders", .assignments = {{broker_id(1), broker_id(2)}}, .configs = {{"min.insync.replicas", "1"}}}}));
  east.write(orders, {{"a", "1"}});
  sites.start_mirror(sites.east, sites.west);
  sites.east.brokers[1]->host().kill();
  east.write(orders, {{"b", "old history"}});
  sites.await("the copy has it", [&] {
    return sites.status_of(sites.west).topics.contains("orders") && sites.west.client->end_of(orders) == 2;
  });
  sites.east.brokers[0]->host().kill();
  sites.east.brokers[1]->restart();
  sites.time.sleep_ms(30'000);
  east.all(east.admin().elect_leaders(client::election::unclean, std::vector{orders}));
  east.write(orders, {{"b", "new history"}, {"c", "new history"}});
  sites.await("the partition stops", [&] { return sites.has_noted("orders-0 is stopped"); });
  EXPECT_EQ(sites.west.client->read(orders), (backup::record_map{{0, {"a", "1"}}, {1, {"b", "old history"}}}));
}

TEST(MirrorHistory, ComparesBatchesAsFarAsCompactionAllows) {
  const fingerprint copy{offset(5), offset(8), leader_epoch(3), 1000, 77, true, false, true};
  const auto compare_with = [&](const std::function<void(fingerprint&)>& change) {
    fingerprint source = copy;
    change(source);
    return compare_batches(copy, source);
  };
  const auto thinned = [](fingerprint& one) { one.crc = 1, one.is_whole = false; };
  const auto later = [](fingerprint& one) { one.base = offset(8), one.end = offset(9); };
  EXPECT_EQ(compare_with([](fingerprint&) {}), history::same);
  EXPECT_EQ(compare_with([](fingerprint& one) { one.crc = 1; }), history::different);
  EXPECT_EQ(compare_with([](fingerprint& one) { one.base = offset(6); }), history::different);
  EXPECT_EQ(compare_with(thinned), history::unknown);
  EXPECT_EQ(compare_with([&](fingerprint& one) { thinned(one), one.epoch = leader_epoch(4); }), history::different);
  EXPECT_EQ(compare_with(later), history::unknown);
  EXPECT_EQ(compare_with([&](fingerprint& one) { later(one), one.epoch = leader_epoch(2); }), history::different);
  fingerprint placeholder = copy;
  placeholder.has_records = placeholder.is_whole = false;
  EXPECT_EQ(compare_batches(placeholder, copy), history::same);
  ++placeholder.max_timestamp_ms;
  EXPECT_EQ(compare_batches(placeholder, copy), history::unknown);
}

TEST(MirrorHistory, ABatchWithAClearedHorizonDoesNotContradictAReplicaThatIsNotCompactedYet) {
  const auto fingerprint_with = [](std::int64_t base_timestamp_ms) {
    std::vector<std::byte> header(wire::batch_layout::header_size);
    wire::batch_header{
        .last_offset_delta = 0, .base_timestamp_ms = base_timestamp_ms, .max_timestamp_ms = 1000, .record_count = 1}
        .encode(header.data());
    return fingerprint::of_copy(wire::batch_view(header));
  };
  fingerprint uncompacted = fingerprint_with(1000);
  ++uncompacted.crc;
  EXPECT_EQ(compare_batches(fingerprint_with(1000), uncompacted), history::different);
  EXPECT_EQ(compare_batches(fingerprint_with(61'000), uncompacted), history::unknown);
}

TEST(MirrorRestart, ComparesTheKeysOfACopyThatGrewAfterTheLastReportOnlyIfTombstonesMayHaveExpired) {
  const auto restart = [](std::int64_t end, std::int64_t caught_up_ms, std::optional<std::int64_t> retention_ms) {
    partition_copy copy;
    copy.tombstone_retention_ms = retention_ms;
    copy.progress.end = offset(5);
    copy.progress.caught_up_ms = caught_up_ms;
    copy.set_tail({.end = offset(end)}, 10'000);
    return copy;
  };
  EXPECT_FALSE(restart(6, 9501, 1000).progress.needs_key_check);
  EXPECT_TRUE(restart(6, 9500, 1000).progress.needs_key_check);
  EXPECT_TRUE(restart(6, -1, 86'400'000).progress.needs_key_check);
  EXPECT_FALSE(restart(5, 0, 1000).progress.needs_key_check);
  EXPECT_FALSE(restart(6, 0, std::nullopt).progress.needs_key_check);
  // The stored time no longer holds for a copy that has lost records.
  EXPECT_TRUE(restart(4, 9999, 1000).awaits_report);
}

}  // namespace
}  // namespace moldau::mirror
