// Changes of the metadata in the first seconds of a data disk's hang, before the watchdog has noticed it.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "server/broker/node.hpp"
#include "server/broker/shard.hpp"
#include "server/replica/partition.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/disk_faults.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

/// The active controller's node leads "hung" on /disk-a, and follows "healthy" on /disk-b.
class HungDataDisk : public ::testing::Test {
 protected:
  void SetUp() override {
    brokers_.start();
    own_ = static_cast<std::size_t>(brokers_.active_controller()->id().value() - 1);
    place("hung", {own_, other(1), other(2)}, "/disk-a");
    place("healthy", {other(1), own_, other(2)}, "/disk-b");
    disk().set_hung_directory("/disk-a");
  }
  void TearDown() override {
    EXPECT_TRUE(found_.passed());
    if (HasFailure()) fmt::print("{}\n", world_.report(60));
    for (const auto& host : world_.hosts()) host->kill();
  }
  void place(const std::string& topic, std::vector<std::size_t> replicas, const std::string& directory) {
    ASSERT_EQ(operator_.perform(operator_.create_topic(topic, std::move(replicas), {})), errc::none);
    brokers_.live(200ms);
    ASSERT_EQ(operator_.perform(operator_.move_log(own_, {topic, partition_id(0)}, directory)), errc::none);
    brokers_.live(1s);
    ASSERT_EQ(operator_.perform(operator_.write(topic, "key", "value")), errc::none);
  }
  [[nodiscard]] std::size_t other(std::size_t step) const { return (own_ + step) % 3; }
  testing::sim::disk& disk() { return brokers_.at(own_).host().disk(); }
  /// Whether the request succeeds without a noticeable delay.
  ::testing::AssertionResult is_prompt(rt::task<errc> request) {
    const rt::duration begun = world_.now();
    const errc code = operator_.perform(std::move(request));
    if (code == errc::none && world_.now() - begun < 500ms) return ::testing::AssertionSuccess();
    return ::testing::AssertionFailure() << name(code) << " after " << (world_.now() - begun) / 1ms << " ms";
  }
  /// How many of the node's cores have the topic in their metadata.
  unsigned cores_that_know(const std::string& topic) {
    broker::node& node = *brokers_.at(own_).node();
    unsigned out = 0;
    for (unsigned core = 0; core < node.core_count(); ++core)
      out += node.shard_of(core).image().find_topic(topic) != nullptr;
    return out;
  }
  bool leads(const std::string& topic) {
    const replica::partition* replica = brokers_.find_replica(own_, topic, partition_id(0));
    return replica != nullptr && replica->leads();
  }

  testing::sim::simulator world_{5, testing::sim::calm()};
  verdict found_;
  broker_group brokers_{world_, 3, several_directories_property, found_};
  cluster_operator operator_{world_, brokers_, found_};
  std::size_t own_ = 0;
};

TEST_F(HungDataDisk, DelaysNoChangeOfTheMetadata) {
  for (int i = 0; i < 40; ++i) {
    EXPECT_TRUE(is_prompt(operator_.set_config({metadata::config_resource_type::topic, "healthy"}, "retention.ms",
                                               std::to_string(1'000'000 + i))))
        << i;
    EXPECT_TRUE(is_prompt(operator_.create_topic(fmt::format("elsewhere-{}", i), {other(1)}, {}))) << i;
    brokers_.live(1s);
  }
}

TEST_F(HungDataDisk, DelaysNoLeadOnAnotherDisk) {
  EXPECT_TRUE(is_prompt(operator_.reassign({"healthy", partition_id(0)}, std::vector{own_, other(2)})));
  EXPECT_TRUE(brokers_.live_until([&] { return leads("healthy"); }, 500ms));
  EXPECT_TRUE(is_prompt(operator_.write("healthy", "key", "value")));
}

TEST_F(HungDataDisk, DelaysNoReplicationToAnotherDisk) {
  disk().set_hung_directory("");
  // Some of these share a core and a connection to their leader with "healthy".
  const std::vector<std::string> followed{"a", "b", "c", "d", "e", "f"};
  for (const std::string& topic : followed) place(topic, {other(1), own_, other(2)}, "/disk-a");
  disk().set_hung_directory("/disk-a");
  for (const std::string& topic : followed) {
    EXPECT_EQ(operator_.perform(operator_.write(topic, "key", "value", 100)), errc::request_timed_out);
    EXPECT_TRUE(is_prompt(operator_.write("healthy", "key", "value"))) << topic;
  }
  disk().set_hung_directory("");
  for (const std::string& topic : followed) EXPECT_TRUE(is_prompt(operator_.write(topic, "key", "value"))) << topic;
}

TEST_F(HungDataDisk, GivesUpALeadOnThatDiskAtOnce) {
  EXPECT_TRUE(is_prompt(operator_.reassign({"hung", partition_id(0)}, std::vector{other(1), other(2)})));
  EXPECT_TRUE(brokers_.live_until([&] { return !leads("hung"); }, 500ms));
  brokers_.live(200ms);
  EXPECT_TRUE(is_prompt(operator_.write("hung", "key", "value")));
}

TEST_F(HungDataDisk, AProduceWaitsForALeadThatTheDiskDelays) {
  disk().set_hung_directory("");
  place("followed", {other(1), own_, other(2)}, "/disk-a");
  disk().set_hung_directory("/disk-a");
  EXPECT_TRUE(is_prompt(operator_.reassign({"followed", partition_id(0)}, std::vector{own_, other(2)})));
  brokers_.live(200ms);
  ASSERT_FALSE(leads("followed"));
  const rt::duration responds_at = world_.now() + 1s;
  brokers_.set_watcher([this, responds_at] {
    if (world_.now() >= responds_at) disk().set_hung_directory("");
  });
  EXPECT_EQ(operator_.perform(operator_.write("followed", "key", "value")), errc::none);
}

TEST_F(HungDataDisk, ADeletedTopicLeavesTheMetadataBeforeItsLogIsRemoved) {
  EXPECT_TRUE(is_prompt(operator_.delete_topic("hung")));
  EXPECT_TRUE(brokers_.live_until([&] { return cores_that_know("hung") == 0; }, 500ms));
  EXPECT_NE(disk().image().find("/disk-a/hung-0"), nullptr);
  disk().set_hung_directory("");
  EXPECT_TRUE(brokers_.live_until([&] { return disk().image().find("/disk-a/hung-0") == nullptr; }, 1s));
}

TEST_F(HungDataDisk, ARecreatedTopicStartsEmptyOnceTheOldLogIsRemoved) {
  EXPECT_TRUE(is_prompt(operator_.delete_topic("hung")));
  ASSERT_EQ(operator_.perform(operator_.create_topic("hung", {own_}, {})), errc::none);
  disk().set_hung_directory("");
  brokers_.live(1s);
  ASSERT_TRUE(leads("hung"));
  EXPECT_EQ(brokers_.find_replica(own_, "hung", partition_id(0))->log().log_end(), offset(0));
}

}  // namespace
}  // namespace moldau::scenarios
