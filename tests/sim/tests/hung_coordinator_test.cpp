// Coordinators that load on one core, while the disk of one of them hangs.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/wire/protocol/find_coordinator_request.hpp"
#include "core/wire/protocol/find_coordinator_response.hpp"
#include "core/wire/protocol/offset_commit_request.hpp"
#include "core/wire/protocol/offset_commit_response.hpp"
#include "server/broker/node.hpp"
#include "server/broker/shard.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/disk_faults.hpp"
#include "tests/sim/session.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

/// The offsets topic has three partitions, so two of them share one of a node's two cores.
class HungCoordinator : public ::testing::Test {
 protected:
  /// One group for each partition.
  static constexpr std::array<std::string_view, 3> groups{"c", "a", "b"};

  void TearDown() override {
    for (const auto& host : world_.hosts()) host->kill();
  }
  static topic_partition offsets(int partition) { return {"__consumer_offsets", partition_id(partition)}; }

  rt::task<errc> commit(std::size_t node, int partition) {
    rt::endpoint broker{brokers_.at(node).host().name(), 9092};
    session connection("operator", operator_.host().core(), std::move(broker), found_);
    if (const auto made = co_await connection.connect(); !made) co_return made.error().code;
    const std::string_view group = groups.at(static_cast<std::size_t>(partition));
    const wire::protocol::find_coordinator_request finding{.key = group};
    const auto found = co_await connection.call<wire::protocol::find_coordinator_response>(finding, 3);
    if (!found) co_return found.error().code;
    wire::protocol::offset_commit_request request{.group_id = group};
    auto& topic = request.topics.emplace_back();
    topic.name = "t";
    topic.partitions.emplace_back().committed_offset = offset(0);
    const auto got = co_await connection.call<wire::protocol::offset_commit_response>(request, 7);
    co_return got ? got->message.topics.at(0).partitions.at(0).error_code : got.error().code;
  }
  void reassign(int partition, std::vector<std::size_t> replicas) {
    ASSERT_EQ(operator_.perform(operator_.reassign(offsets(partition), std::move(replicas))), errc::none);
    brokers_.live(1s);
  }
  std::pair<int, int> partitions_of_one_core() {
    const topic_id topic = brokers_.newest_image()->find_topic("__consumer_offsets")->id;
    const auto core_of = [&](int partition) {
      return brokers_.at(3).node()->shard_of(0).core_of({topic, partition_id(partition)});
    };
    if (core_of(0) == core_of(1)) return {0, 1};
    return {core_of(0) == core_of(2) ? 0 : 1, 2};
  }

  testing::sim::simulator world_{5, testing::sim::calm()};
  verdict found_;
  broker_group brokers_{world_, 4, std::string(several_directories_property) + "offsets.topic.num.partitions=3\n",
                        found_};
  cluster_operator operator_{world_, brokers_, found_};
};

TEST_F(HungCoordinator, DelaysNoLoadFromAnotherDisk) {
  brokers_.start();
  ASSERT_EQ(operator_.perform(operator_.create_topic("t", {0}, {})), errc::none);
  // The first request creates the offsets topic.
  operator_.perform(commit(0, 0));
  brokers_.live(1s);
  const auto [hung, healthy] = partitions_of_one_core();
  for (const auto& [partition, directory] : {std::pair(hung, "/disk-a"), std::pair(healthy, "/disk-b")}) {
    reassign(partition, {0, 2});
    reassign(partition, {0, 2, 3});
    ASSERT_EQ(operator_.perform(operator_.move_log(3, offsets(partition), directory)), errc::none);
    brokers_.live(1s);
    const broker_id leader =
        brokers_.newest_image()->find_partition("__consumer_offsets", partition_id(partition))->leader;
    ASSERT_EQ(operator_.perform(commit(static_cast<std::size_t>(leader.value() - 1), partition)), errc::none);
  }
  // The restart empties the tail cache, so a load has to read the disk.
  brokers_.at(3).restart();
  brokers_.live(10s);
  ASSERT_TRUE(brokers_.all_ready());
  brokers_.at(3).host().disk().set_hung_directory(fmt::format("/disk-a/__consumer_offsets-{}/{:020}.log", hung, 0));
  reassign(hung, {3, 1});
  reassign(healthy, {3, 1});
  EXPECT_EQ(operator_.perform(commit(3, hung)), errc::coordinator_load_in_progress);
  EXPECT_EQ(operator_.perform(commit(3, healthy)), errc::none);
}

}  // namespace
}  // namespace moldau::scenarios
