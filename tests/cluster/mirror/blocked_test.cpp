// A partition that the source can't serve holds up only the groups that use it, and no single run for ever.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <set>
#include <string>

#include "core/wire/protocol/txn_offset_commit_request.hpp"
#include "core/wire/protocol/txn_offset_commit_response.hpp"
#include "moldau/client/transaction.hpp"
#include "tests/cluster/mirror/sites.hpp"

namespace moldau::mirror {
namespace {

class MirrorBlockedPartition : public ::testing::Test {
 protected:
  void start(std::size_t brokers) {
    sites.emplace(world, brokers);
    east().create("orders", 1);
    east().all(east().admin().create_topics(
        {{.name = "payments", .assignments = {{broker_id(1)}}, .configs = {{"min.insync.replicas", "1"}}}}));
    east().write(orders, {{"a", "1"}, {"b", "2"}});
    east().write(payments, {{"a", "1"}});
  }
  void TearDown() override {
    open.reset();
    if (slow) must(sites->time.wait(slow->close()));
  }
  backup::cluster_client& east() { return *sites->east.client; }
  backup::cluster_client& west() { return *sites->west.client; }
  void open_transaction_in_payments() {
    slow.emplace(must(client::producer::make(
        {.client = east().options(), .transactional_id = "streams-1", .transaction_timeout_ms = 900'000})));
    must(must(sites->time.wait(slow->init_transactions().nested())));
    open.emplace(must(slow->begin_transaction()));
    must(sites->time.wait(open->send({.topic = "payments", .key = as_bytes("open")})));
  }
  /// As Java's producer does, before the commit.
  void add_offset_to_transaction(const std::string& group) {
    const auto described = *east().all(east().admin().describe_transactions({"streams-1"})).at("streams-1");
    wire::protocol::txn_offset_commit_request request{.transactional_id = "streams-1",
                                                      .group_id = group,
                                                      .producer_id = described.producer,
                                                      .producer_epoch = described.epoch};
    request.topics.emplace_back().name = "orders";
    request.topics.back().partitions.emplace_back().committed_offset = offset(2);
    must(sites->run_command(&sites->east, sites->west, [&](site* at, site&) -> rt::task<result<void>> {
      MOLDAU_CO_TRY_ASSIGN(const auto coordinator, co_await at->cluster()->coordinator(group));
      const auto response = co_await coordinator->call_at<wire::protocol::txn_offset_commit_response>(5, request);
      EXPECT_TRUE(response && (*response)->topics.at(0).partitions.at(0).error_code == errc::none);
      co_return result<void>();
    }));
  }
  /// Two groups move from offset 1 to 2, and their result is behind an open transaction.
  mirror_process& pass_a_result(backup::cluster_client::writing how) {
    start(1);
    for (const char* group : {"billing", "queue"}) east().commit(group, orders, 1);
    mirror_process& out = sites->start_mirror(sites->east, sites->west);
    sites->await("the first offsets are copied", [&] { return is_copied("billing"); });
    open_transaction_in_payments();
    east().write(payments, {{"b", "result"}}, how);
    for (const char* group : {"billing", "queue"}) east().commit(group, orders, 2);
    sites->time.sleep_ms(70'000);
    EXPECT_TRUE(is_copied("billing") && is_copied("queue"));
    return out;
  }
  bool is_copied(const std::string& group) { return west().offsets_of(group) == east().offsets_of(group); }
  link_record link() { return sites->status_of(sites->west).links.begin()->second; }

  const topic_partition orders{"orders", partition_id(0)};
  const topic_partition payments{"payments", partition_id(0)};
  testing::sim::simulator world{1};
  std::optional<two_sites> sites;
  std::optional<client::producer> slow;
  std::optional<client::transaction> open;
};

TEST_F(MirrorBlockedPartition, AnOpenTransactionHoldsUpOnlyItsReadersAndItsApplication) {
  start(1);
  open_transaction_in_payments();
  east().write(payments, {{"b", "held back"}});
  east().commit("reader", payments, 1);
  for (const char* group : {"billing", "streams", "pipeline"}) east().commit(group, orders, 1);
  add_offset_to_transaction("pipeline");
  mirror_process& first = sites->start_mirror(sites->east, sites->west);
  sites->time.sleep_ms(50'000);
  EXPECT_FALSE(is_copied("billing"));
  sites->time.sleep_ms(20'000);
  EXPECT_TRUE(is_copied("billing"));
  east().commit("billing", orders, 2);
  sites->time.sleep_ms(5000);
  EXPECT_TRUE(is_copied("billing"));
  for (const char* group : {"reader", "streams", "pipeline"}) EXPECT_TRUE(west().offsets_of(group).empty()) << group;
  EXPECT_THAT(link().problems["groups"], ::testing::HasSubstr("'reader' waits: an open transaction"));

  first.host->kill();
  sites->start_mirror(sites->east, sites->west);
  sites->time.sleep_ms(5000);
  EXPECT_EQ(link().passed_partitions, std::set<std::string>{"payments-0"});
  must(must(sites->time.wait(open->commit().nested())));
  sites->time.sleep_ms(5000);
  for (const char* group : {"reader", "streams", "pipeline"}) EXPECT_TRUE(is_copied(group)) << group;
  EXPECT_THAT(sites->status_of(sites->west).list_problems(), ::testing::IsEmpty());
}

TEST_F(MirrorBlockedPartition, NoGroupIsRewoundIfOnlyUncommittedRecordsAreHeldBack) {
  start(1);
  open_transaction_in_payments();
  east().write(payments, {{"b", "aborted"}}, backup::cluster_client::writing::aborted);
  east().commit("billing", orders, 2);
  sites->start_mirror(sites->east, sites->west);
  sites->await("the offsets are copied", [&] { return is_copied("billing"); });
  const promotion_report report = must(sites->promote(nullptr, sites->west));
  EXPECT_TRUE(report.link.passed_partitions.empty());
  EXPECT_TRUE(is_copied("billing"));
}

TEST_F(MirrorBlockedPartition, AForcedPromotionRewindsGroupsWhoseResultsMayBeHeldBack) {
  pass_a_result(backup::cluster_client::writing::plain);
  east().commit("newcomer", orders, 2);
  sites->await("the offsets are copied", [&] { return is_copied("newcomer"); });
  const promotion_report report = must(sites->promote(nullptr, sites->west));
  EXPECT_EQ(report.rewound.size(), 3U);
  for (const char* group : {"billing", "queue"}) EXPECT_EQ(west().offsets_of(group).at(orders), 1) << group;
  EXPECT_EQ(west().offsets_of("newcomer").at(orders), 0);
}

TEST_F(MirrorBlockedPartition, TheSafeOffsetsOutlastTheMirror) {
  pass_a_result(backup::cluster_client::writing::committed).host->kill();
  east().write(orders, {{"c", "3"}});
  east().commit("billing", orders, 3);
  sites->start_mirror(sites->east, sites->west);
  sites->await("the offsets are copied", [&] { return is_copied("billing"); });
  must(sites->promote(nullptr, sites->west));
  EXPECT_EQ(west().offsets_of("billing").at(orders), 1);
}

TEST_F(MirrorBlockedPartition, TheOperatorCanKeepTheNewestOffsets) {
  pass_a_result(backup::cluster_client::writing::plain);
  must(sites->promote(nullptr, sites->west, {.rewinds_groups = false}));
  EXPECT_TRUE(is_copied("billing"));
}

TEST_F(MirrorBlockedPartition, NoGroupIsRewoundOnceTheResultsHaveArrived) {
  pass_a_result(backup::cluster_client::writing::plain);
  must(must(sites->time.wait(open->commit().nested())));
  sites->time.sleep_ms(5000);
  must(sites->promote(nullptr, sites->west));
  EXPECT_TRUE(is_copied("billing"));
}

TEST_F(MirrorBlockedPartition, TheSafeOffsetsAdvanceWhileLongTransactionsOverlap) {
  pass_a_result(backup::cluster_client::writing::plain);
  client::producer next = must(client::producer::make(
      {.client = east().options(), .transactional_id = "next", .transaction_timeout_ms = 900'000}));
  must(must(sites->time.wait(next.init_transactions().nested())));
  {
    client::transaction overlapping = must(next.begin_transaction());
    must(sites->time.wait(overlapping.send({.topic = "payments"})));
    east().write(orders, {{"c", "3"}});
    east().write(payments, {{"c", "result"}});
    east().commit("billing", orders, 3);
    must(must(sites->time.wait(open->commit().nested())));
    sites->time.sleep_ms(90'000);
    ASSERT_TRUE(is_copied("billing"));
    must(sites->promote(nullptr, sites->west));
    EXPECT_EQ(west().offsets_of("billing").at(orders), 2);
  }
  must(sites->time.wait(next.close()));
}

TEST_F(MirrorBlockedPartition, AStrictMirrorHoldsUpAllGroups) {
  start(1);
  open_transaction_in_payments();
  east().commit("billing", orders, 1);
  sites->start_mirror(sites->east, sites->west, {.has_strict_groups = true});
  sites->time.sleep_ms(180'000);
  EXPECT_FALSE(is_copied("billing"));
  EXPECT_TRUE(link().passed_partitions.empty());
}

TEST_F(MirrorBlockedPartition, AnOfflinePartitionHoldsUpOnlyItsReadersAndAForcedPromotionNamesIt) {
  start(3);
  east().commit("reader", payments, 0);
  sites->start_mirror(sites->east, sites->west);
  sites->await("the offsets are copied", [&] { return is_copied("reader"); });
  sites->east.brokers.front()->host().kill();
  sites->time.sleep_ms(150'000);
  east().commit("reader", orders, 1);
  east().commit("billing", orders, 1);
  sites->time.sleep_ms(5000);
  EXPECT_TRUE(is_copied("billing"));
  EXPECT_FALSE(is_copied("reader"));
  EXPECT_EQ(must(sites->promote(nullptr, sites->west)).link.passed_partitions, std::set<std::string>{"payments-0"});
  EXPECT_EQ(west().offsets_of("billing").at(orders), 0);
}

TEST_F(MirrorBlockedPartition, AnUnreachableLeaderHoldsUpAllGroupsBecauseItStillTakesTheirResults) {
  start(3);
  east().all(east().admin().create_topics({{.name = "input", .assignments = {{broker_id(2), broker_id(3)}}}}));
  const topic_partition input{"input", partition_id(0)};
  east().write(input, {{"a", "1"}});
  const mirror_process& mirror = sites->start_mirror(sites->east, sites->west);
  sites->time.sleep_ms(5000);
  world.net().partition(*mirror.host, sites->east.brokers.front()->host());
  east().write(payments, {{"a", "result"}});
  east().commit("pipeline", input, 1);
  sites->time.sleep_ms(240'000);
  EXPECT_FALSE(is_copied("pipeline"));
}

TEST_F(MirrorBlockedPartition, ASingleRunCopiesTheRestAndFailsAfterItsTimeout) {
  start(1);
  open_transaction_in_payments();
  east().commit("billing", orders, 1);
  for (const bool is_plain : {false, true}) {
    service_options options;
    if (is_plain) options.plain = plain_options{.prefix = "plain."};
    const rt::duration began = world.now();
    const auto done = sites->mirror_once(sites->east, sites->west, std::move(options));
    ASSERT_FALSE(done);
    EXPECT_THAT(done.error().message, ::testing::HasSubstr("holds back the last records of payments-0, from offset 1"));
    EXPECT_GE(world.now() - began, std::chrono::seconds(60));
    EXPECT_LT(world.now() - began, std::chrono::seconds(70));
    EXPECT_EQ(west().read({is_plain ? "plain.orders" : "orders", partition_id(0)}), east().read(orders));
  }
  EXPECT_TRUE(is_copied("billing"));
  must(must(sites->time.wait(open->commit().nested())));
  must(sites->mirror_once(sites->east, sites->west));
}

}  // namespace
}  // namespace moldau::mirror
