// Produces that wait for a hung disk, and need more memory than the leader has for requests.
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <string>
#include <utility>

#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/disk_faults.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

/// Node 0 leads "hung", which nodes 1 and 2 follow, and has the only replica of "healthy".
class HungProduces : public ::testing::Test {
 protected:
  static constexpr int flood_size = 20;

  void SetUp() override {
    brokers_.start();
    ASSERT_EQ(operator_.perform(operator_.create_topic("hung", {0, 1, 2}, {})), errc::none);
    ASSERT_EQ(operator_.perform(operator_.create_topic("healthy", {0}, {{"min.insync.replicas", "1"}})), errc::none);
    brokers_.live(200ms);
    for (const std::size_t node : {0U, 1U}) {
      ASSERT_EQ(operator_.perform(operator_.move_log(node, {"hung", partition_id(0)}, "/disk-a")), errc::none);
    }
    ASSERT_EQ(operator_.perform(operator_.move_log(0, {"healthy", partition_id(0)}, "/disk-b")), errc::none);
    brokers_.live(1s);
  }
  void TearDown() override {
    EXPECT_TRUE(found_.passed());
    for (const auto& host : world_.hosts()) host->kill();
  }
  rt::task<void> write_to_hung() {
    const errc code = co_await operator_.write("hung", "key", std::string(300'000, 'v'), 25'000);
    acknowledged_ += code == errc::none;
    refused_ += code == errc::kafka_storage_error;
  }
  /// Returns how long a large produce for the healthy disk takes behind the flood.
  rt::duration flood_and_time(std::size_t hanging_node) {
    brokers_.at(hanging_node).host().disk().set_hung_directory("/disk-a");
    for (int i = 0; i < flood_size; ++i) operator_.host().spawn(write_to_hung());
    brokers_.live(100ms);
    const rt::duration begun = world_.now();
    EXPECT_EQ(operator_.perform(operator_.write("healthy", "key", std::string(200'000, 'v'))), errc::none);
    const rt::duration took = world_.now() - begun;
    brokers_.at(hanging_node).host().disk().set_hung_directory("");
    brokers_.live(5s);
    return took;
  }

  testing::sim::simulator world_{5, testing::sim::calm()};
  verdict found_;
  broker_group brokers_{world_, 3,
                        std::string(several_directories_property) +
                            "socket.request.max.bytes=2000000\nqueued.max.request.bytes=2000000\n",
                        found_};
  cluster_operator operator_{world_, brokers_, found_};
  int acknowledged_ = 0;
  int refused_ = 0;
};

TEST_F(HungProduces, ReleaseTheirMemoryWhileTheyWaitForAFollower) {
  EXPECT_LT(flood_and_time(1), 2s);
  EXPECT_EQ(acknowledged_, flood_size);
}

TEST_F(HungProduces, ReleaseTheirMemoryOnceTheLeadersDiskIsStalled) {
  EXPECT_LT(flood_and_time(0), 8s);
  // The batches in the disk's queue are bounded, so the later ones are refused.
  EXPECT_GT(refused_, 0);
  EXPECT_EQ(acknowledged_ + refused_, flood_size);
  EXPECT_EQ(operator_.perform(operator_.write("hung", "key", "value")), errc::none);
}

}  // namespace
}  // namespace moldau::scenarios
