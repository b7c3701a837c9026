#include <fmt/format.h>
#include <gtest/gtest.h>

#include <chrono>

#include "core/wire/protocol/alter_share_group_offsets_request.hpp"
#include "core/wire/protocol/alter_share_group_offsets_response.hpp"
#include "core/wire/protocol/find_coordinator_request.hpp"
#include "core/wire/protocol/find_coordinator_response.hpp"
#include "core/wire/protocol/share_acknowledge_request.hpp"
#include "core/wire/protocol/share_acknowledge_response.hpp"
#include "core/wire/protocol/share_fetch_request.hpp"
#include "core/wire/protocol/share_fetch_response.hpp"
#include "server/metadata/image.hpp"
#include "server/metadata/reassignment.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/share_clients.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

/// One worker on the topic `jobs`, whose replicas are on the two brokers that aren't controllers.
class ShareCluster : public ::testing::Test {
 protected:
  static constexpr std::size_t first = 3;
  static constexpr std::size_t second = 4;

  ShareCluster() {
    brokers_.start();
    EXPECT_EQ(operator_.perform(operator_.create_topic("jobs", {first, second}, {{"min.insync.replicas", "1"}})),
              errc::none);
    call<wire::protocol::find_coordinator_response>(broker_id(1),
                                                    wire::protocol::find_coordinator_request{.key = "any"}, 3);
    brokers_.live(2s);
    reset(0);
  }
  ~ShareCluster() override {
    for (const auto& host : world_.hosts()) host->kill();
  }

  template <typename Response, typename Request>
  reply<Response> call(broker_id to, const Request& request, std::int16_t version) {
    return world_.run(operator_.host(), connections_.call<Response>(to, request, version)).value();
  }
  void reset(std::int64_t to) {
    const wire::protocol::alter_share_group_offsets_request request{share_context::group,
                                                                    {{"jobs", {{partition_id(0), offset(to)}}}}};
    const auto response = call<wire::protocol::alter_share_group_offsets_response>(context_.coordinator(), request, 0);
    EXPECT_EQ(response.message.responses.at(0).partitions.at(0).error_code, errc::none);
  }
  void enqueue(int count) {
    for (int i = 0; i < count; ++i) EXPECT_EQ(operator_.perform(operator_.write("jobs", "key", "job")), errc::none);
  }
  metadata::partition queue() const { return *brokers_.newest_image()->find_partition("jobs", partition_id(0)); }
  topic_id queue_id() const { return brokers_.newest_image()->find_topic("jobs")->id; }
  std::int64_t lag() { return world_.run(operator_.host(), describe_share_offsets(context_)).at(jobs_).second; }

  /// "FIRST-LAST/COUNT " for each range.
  std::string fetch() { return fetch(connections_); }
  std::string fetch(broker_sessions& through) {
    const broker_id leader = queue().leader;
    const wire::protocol::share_fetch_request request{.group_id = share_context::group,
                                                      .member_id = "worker",
                                                      .share_session_epoch = session_epochs_[leader]++,
                                                      .max_wait_ms = 500,
                                                      .min_bytes = 1,
                                                      .max_records = 100,
                                                      .topics = {{queue_id(), {{partition_id(0)}}}}};
    const auto response =
        world_.run(operator_.host(), through.call<wire::protocol::share_fetch_response>(leader, request, 2)).value();
    std::string out;
    for (const auto& topic : response.message.responses) {
      for (const auto& one : topic.partitions.at(0).acquired_records) {
        out += fmt::format("{}-{}/{} ", one.first_offset.value(), one.last_offset.value(), one.delivery_count);
      }
    }
    return out;
  }
  errc accept(std::int64_t from, std::int64_t to) {
    const broker_id leader = queue().leader;
    wire::protocol::share_acknowledge_request request{
        .group_id = share_context::group, .member_id = "worker", .share_session_epoch = session_epochs_[leader]++};
    request.topics.push_back({queue_id(), {{partition_id(0), {{offset(from), offset(to), {1}}}}}});
    const auto response = call<wire::protocol::share_acknowledge_response>(leader, request, 2);
    return response.message.responses.at(0).partitions.at(0).error_code;
  }

  void lose_follower() {
    brokers_.at(second).host().kill();
    ASSERT_TRUE(brokers_.live_until([&] { return queue().isr.size() == 1; }, 1min));
    brokers_.live(5s);
  }
  void elect_stale_follower() {
    brokers_.at(first).host().kill();
    brokers_.live(6s);
    brokers_.at(second).restart();
    brokers_.live(6s);
    ASSERT_EQ(operator_.perform(operator_.elect_uncleanly("jobs")), errc::none);
    brokers_.live(2s);
    ASSERT_EQ(queue().leader, broker_id(second + 1));
  }

  const topic_partition jobs_{"jobs", partition_id(0)};
  testing::sim::simulator world_{1};
  verdict found_;
  broker_group brokers_{world_, 5,
                        "broker.session.timeout.ms=3000\nbroker.heartbeat.interval.ms=600\n"
                        "share.coordinator.state.topic.num.partitions=1\ngroup.share.record.lock.duration.ms=60000\n",
                        found_};
  cluster_operator operator_{world_, brokers_, found_};
  share_ledger ledger_{found_, 60s};
  share_context context_{
      .simulator = world_, .world = operator_.host().core(), .brokers = brokers_, .out = found_, .ledger = ledger_};
  broker_sessions connections_{context_, "worker"};
  std::map<broker_id, std::int32_t> session_epochs_;
};

TEST_F(ShareCluster, KeepsLocksWhenAFollowerMoves) {
  enqueue(1);
  EXPECT_EQ(fetch(), "0-0/1 ");
  const metadata::partition before = queue();
  ASSERT_EQ(operator_.perform(operator_.reassign(jobs_, std::vector<std::size_t>{first, 0})), errc::none);
  brokers_.live(5s);
  ASSERT_FALSE(metadata::is_reassigning(queue()));
  ASSERT_EQ(queue().leader, before.leader);
  ASSERT_GT(queue().leader_epoch, before.leader_epoch);
  EXPECT_EQ(accept(0, 0), errc::none);
  EXPECT_EQ(fetch(), "");
}

TEST_F(ShareCluster, DeliversJobsAtTheOffsetsOfTruncatedOnesAfterTheLogHasGrownPastThem) {
  enqueue(3);
  lose_follower();
  enqueue(3);
  EXPECT_EQ(fetch(), "0-5/1 ");
  // Offset 1 stays unfinished, so the finished ranges above the start are cut too.
  EXPECT_EQ(accept(0, 0), errc::none);
  EXPECT_EQ(accept(2, 5), errc::none);
  elect_stale_follower();
  enqueue(5);
  EXPECT_EQ(lag(), 6);
  EXPECT_EQ(fetch(), "1-1/1 3-7/1 ");
}

TEST_F(ShareCluster, DeliversJobsAtTheOffsetsThatTheOnlyReplicaLostAfterACleanStop) {
  ASSERT_EQ(operator_.perform(operator_.reassign(jobs_, std::vector<std::size_t>{first})), errc::none);
  brokers_.live(5s);
  enqueue(3);
  testing::sim::disk& disk = brokers_.at(first).host().disk();
  const std::string segment = "/data/jobs-0/00000000000000000000.log";
  const auto restart = [&](const std::optional<std::string>& restored) {
    brokers_.at(first).stop();
    ASSERT_TRUE(brokers_.live_until([&] { return !brokers_.at(first).host().running(); }, 1min));
    if (restored) disk.put(segment, as_bytes(*restored));
    ASSERT_TRUE(brokers_.all_ready());
    brokers_.live(5s);
  };
  restart({});
  const auto three_jobs = disk.content_of(segment);
  enqueue(3);
  EXPECT_EQ(fetch(), "0-5/1 ");
  EXPECT_EQ(accept(0, 5), errc::none);
  restart(three_jobs);
  enqueue(5);
  // The evidence must outlast another start.
  restart({});
  session_epochs_.clear();
  broker_sessions again(context_, "worker");
  EXPECT_EQ(fetch(again), "3-7/1 ");
}

TEST_F(ShareCluster, DeliversJobsAtTheOffsetsThatTheOnlyReplicaLostInARestoreOfItsDisk) {
  ASSERT_EQ(operator_.perform(operator_.reassign(jobs_, std::vector<std::size_t>{first})), errc::none);
  brokers_.live(5s);
  enqueue(3);
  testing::sim::disk& disk = brokers_.at(first).host().disk();
  const auto stop = [&] {
    brokers_.at(first).stop();
    return brokers_.live_until([&] { return !brokers_.at(first).host().running(); }, 1min);
  };
  // The copy is complete in itself, and has the mark of a clean stop.
  ASSERT_TRUE(stop());
  std::map<std::string, std::string> copy;
  for (const std::string& path : disk.files()) copy[path] = disk.content_of(path).value_or("");
  ASSERT_TRUE(brokers_.all_ready());
  brokers_.live(5s);
  enqueue(3);
  EXPECT_EQ(fetch(), "0-5/1 ");
  EXPECT_EQ(accept(0, 5), errc::none);
  ASSERT_TRUE(stop());
  disk.image() = {};
  for (const auto& [path, content] : copy) disk.put("/" + path, as_bytes(content));
  ASSERT_TRUE(brokers_.all_ready());
  brokers_.live(5s);
  enqueue(5);
  session_epochs_.clear();
  broker_sessions again(context_, "worker");
  EXPECT_EQ(fetch(again), "3-7/1 ");
}

TEST_F(ShareCluster, HonoursAResetAfterAnUncleanElection) {
  lose_follower();
  enqueue(1);
  elect_stale_follower();
  enqueue(4);
  reset(3);
  EXPECT_EQ(fetch(), "3-3/1 ");
}

}  // namespace
}  // namespace moldau::scenarios
