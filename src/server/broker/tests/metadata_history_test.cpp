// A broker meets a controller that has the same cluster id, but another metadata history.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <string>
#include <string_view>

#include "server/broker/tests/quorum_cluster.hpp"

namespace moldau::broker {
namespace {

using ::testing::HasSubstr;
using testing::quorum_cluster;

/// Node 1 is the only controller, node 2 a broker with the topic "orders".
class MetadataHistory : public ::testing::Test {
 protected:
  using disk_files = std::map<std::string, std::string>;
  static constexpr std::string_view folder = "data/__cluster_metadata-0/";

  void SetUp() override {
    start_controller();
    all.launch(2, quorum_cluster::broker_only(2));
    ASSERT_TRUE(all.serve({2}));
    ASSERT_EQ(all.create_topic(2, "orders"), errc::none);
    // The controller responds before a broker on another node has applied the change.
    ASSERT_TRUE(all.await([&] { return !files_of(2, "data/orders-0/").empty(); }));
  }
  void start_controller(std::string_view more = {}) {
    all.launch(
        1, "process.roles=controller\nlisteners=CONTROLLER://:9093\nadvertised.listeners=CONTROLLER://node1:9093\n" +
               std::string(more));
    ASSERT_TRUE(all.serve({1}));
  }
  void reformat_controller(std::string_view more = {}) {
    const std::string cluster_id = all.at(1).running->cluster_id();
    all.wipe(1);
    all.format(1, cluster_id);
    start_controller(more);
  }
  void restart_controller(std::string_view more = {}) {
    all.kill(1);
    start_controller(more);
  }
  disk_files files_of(int id, std::string_view prefix) {
    disk_files out;
    const auto& disk = all.at(id).machine->disk();
    for (const std::string& path : disk.files()) {
      if (path.starts_with(prefix)) out[path] = disk.content_of(path).value();
    }
    return out;
  }
  void put_files(int id, const disk_files& files) {
    for (const auto& [path, content] : files) all.at(id).machine->disk().put("/" + path, as_bytes(content));
  }
  /// Starts the broker, and expects it to end with `reason` and to leave its logs unchanged.
  void expect_refusal(std::string_view reason) {
    const std::string segment = std::string(folder) + "00000000000000000000.log";
    const disk_files metadata = files_of(2, segment);
    const disk_files records = files_of(2, "data/orders-0/");
    ASSERT_FALSE(metadata.empty() || records.empty());
    all.launch(2, quorum_cluster::broker_only(2));
    ASSERT_TRUE(all.await([&] { return all.at(2).serves || !all.at(2).machine->running(); }));
    ASSERT_TRUE(all.at(2).failure);
    EXPECT_THAT(all.at(2).failure->message, HasSubstr(std::string(reason)));
    EXPECT_THAT(all.at(2).failure->message, HasSubstr("When the controllers have lost the metadata"));
    EXPECT_TRUE(files_of(2, segment) == metadata);
    EXPECT_TRUE(files_of(2, "data/orders-0/") == records);
  }

  quorum_cluster all{"controller.quorum.voters=1@node1:9093\n"};
};

TEST_F(MetadataHistory, ABrokerRefusesAReformattedControllerAtEveryStart) {
  reformat_controller();
  ASSERT_TRUE(all.await([&] { return !all.at(2).machine->running(); }));
  expect_refusal("has another history");
  // No-op records make the new log the longer one, in the same epoch.
  all.world.run_for(std::chrono::seconds(30));
  expect_refusal("has another record at offset");
  expect_refusal("has another record at offset");
}

TEST_F(MetadataHistory, ACrashedBrokerRefusesTheSnapshotOfALaterEpoch) {
  constexpr std::string_view snapshots = "metadata.log.max.record.bytes.between.snapshots=2000\n";
  all.kill(2);
  reformat_controller();
  restart_controller(snapshots);
  ASSERT_TRUE(all.await([&] { return all.said(1, "wrote the metadata snapshot"); }));
  expect_refusal("has another history");
}

TEST_F(MetadataHistory, ABrokerOfALaterEpochSaysWhyItFindsNoLeader) {
  restart_controller();
  all.world.run_for(std::chrono::seconds(65));
  all.kill(2);
  reformat_controller();
  expect_refusal("is in epoch 1, but this node has committed metadata of epoch 2");
}

TEST_F(MetadataHistory, ABrokerRefusesAControllerFromABackup) {
  const disk_files backup = files_of(1, "data/");
  all.world.run_for(std::chrono::seconds(65));
  all.kill(2);
  all.wipe(1);
  put_files(1, backup);
  start_controller();
  expect_refusal("ends before offset");
}

TEST_F(MetadataHistory, ABrokersCopyOfTheMetadataRestoresTheController) {
  const std::string cluster_id = all.at(1).running->cluster_id();
  reformat_controller();
  ASSERT_TRUE(all.await([&] { return !all.at(2).machine->running(); }));
  all.wipe(1);
  all.format(1, cluster_id);
  put_files(1, files_of(2, folder));
  start_controller();
  all.launch(2, quorum_cluster::broker_only(2));
  ASSERT_TRUE(all.serve({2}));
  EXPECT_TRUE(all.knows_topic(1, "orders"));
  EXPECT_EQ(all.create_topic(2, "orders"), errc::topic_already_exists);
  EXPECT_EQ(all.create_topic(2, "invoices"), errc::none);
}

}  // namespace
}  // namespace moldau::broker
