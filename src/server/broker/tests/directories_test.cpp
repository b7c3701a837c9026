#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/wire/directory_status.hpp"
#include "core/wire/protocol/delete_topics_request.hpp"
#include "core/wire/protocol/delete_topics_response.hpp"
#include "core/wire/protocol/describe_log_dirs_request.hpp"
#include "core/wire/protocol/describe_log_dirs_response.hpp"
#include "server/broker/replication/directory_assignment.hpp"
#include "server/broker/tests/broker_fixture.hpp"
#include "server/broker/wiring/connection_factory.hpp"
#include "server/broker/wiring/directories.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/log_manager.hpp"

namespace moldau::broker {
namespace {

using testing::broker_fixture;
namespace protocol = wire::protocol;
namespace sim = moldau::testing::sim;

/// Several log directories: which of them the metadata has each partition in, and which it lies in.
class DirectoriesTest : public broker_fixture {
 public:
  static constexpr std::string_view two = "log.dirs=/data,/more\n";

  const metadata::topic& topic(std::string_view name) { return *node_->view().image->find_topic(name); }
  directory_id of_metadata(std::string_view name, std::int32_t partition) {
    return topic(name).find(partition_id(partition))->directory_of(broker_id(1));
  }
  directory_id of_log(std::string_view name, std::int32_t partition) {
    const auto& known = node_->logs().logs().at({.topic = topic(name).id, .partition = partition_id(partition)});
    return node_->logs().directory_ids().at(known.directory);
  }
  /// Until the controller has been told and the image says so too.
  void settle() { world_.run_for(std::chrono::seconds(1)); }
};

TEST_F(DirectoriesTest, OneIsInTheMetadataFromTheStart) {
  start();
  ASSERT_EQ(create_topic("orders"), errc::none);
  EXPECT_EQ(of_metadata("orders", 0), node_->logs().directory_ids().at(0));
  EXPECT_FALSE(of_metadata("orders", 0).is_zero());
}

TEST_F(DirectoriesTest, SeveralAreToldToTheController) {
  start(two);
  ASSERT_EQ(create_topic("orders", 6), errc::none);
  settle();
  std::map<directory_id, int> logs;
  for (int i = 0; i < 6; ++i) {
    EXPECT_EQ(of_metadata("orders", i), of_log("orders", i)) << i;
    ++logs[of_log("orders", i)];
  }
  ASSERT_EQ(logs.size(), 2U);
  EXPECT_EQ(logs.begin()->second, 3);
  EXPECT_EQ(topic("orders").find(partition_id(0))->leader_epoch, leader_epoch(0)) << "the leader stays";
}

TEST_F(DirectoriesTest, GetNoNewPartitionsWhileTheyAreCordoned) {
  start(two);
  ASSERT_EQ(set_broker_config("1", "cordoned.log.dirs", "/data"), errc::none);
  settle();
  ASSERT_EQ(create_topic("orders", 4), errc::none);
  for (int i = 0; i < 4; ++i) EXPECT_EQ(of_log("orders", i), node_->logs().directory_ids().at(1)) << i;
  protocol::describe_log_dirs_request request;
  request.topics = std::nullopt;
  const auto told = ask<protocol::describe_log_dirs_response>(request, 5);
  ASSERT_EQ(told.message.results.size(), 2U);
  EXPECT_TRUE(told.message.results[0].is_cordoned);
  EXPECT_FALSE(told.message.results[1].is_cordoned);

  ASSERT_EQ(set_broker_config("1", "cordoned.log.dirs", "*"), errc::none);
  EXPECT_EQ(create_topic("payments"), errc::invalid_replication_factor) << "there is no other broker";
  ASSERT_EQ(set_broker_config("1", "cordoned.log.dirs", ""), errc::none);
  EXPECT_EQ(create_topic("payments"), errc::none);
}

TEST_F(DirectoriesTest, NameALogThatTheDiskCannotRead) {
  start();
  ASSERT_EQ(create_topic("orders"), errc::none);
  ASSERT_EQ(produce_values("orders", {"a"}).error, errc::none);
  const auto warnings = [&] {
    const auto told = ask<protocol::describe_log_dirs_response>(protocol::describe_log_dirs_request(), 5);
    return wire::directory_status::find(told.message.results.at(0).unknown_tags).warnings;
  };
  EXPECT_TRUE(warnings().empty());
  broker_.disk().set_unreadable({{.path_prefix = "/data/orders-0/", .path_suffix = ".log"}});
  const topic_id_partition id{topic("orders").id, partition_id(0)};
  const unsigned core = node_->logs().logs().at(id).core;
  const storage::read_options first_batch{.from = offset(0), .upper_bound = offset(1), .may_hold_memory = false};
  EXPECT_FALSE(world_.run(broker_, node_->logs().find(core, id)->read(first_batch), core));
  ASSERT_EQ(warnings().size(), 1U);
  EXPECT_TRUE(warnings().front().starts_with("orders-0 in /data can't be read in full"));
  EXPECT_EQ(produce_values("orders", {"b"}).error, errc::none);
}

TEST_F(DirectoriesTest, MayBeCordonedFromTheStart) {
  start("cordoned.log.dirs=*\n");
  EXPECT_EQ(create_topic("orders"), errc::invalid_replication_factor);
}

TEST_F(DirectoriesTest, AreKeptOverARestart) {
  start(two);
  ASSERT_EQ(create_topic("orders", 4), errc::none);
  settle();
  std::vector<directory_id> before;
  for (int i = 0; i < 4; ++i) before.push_back(of_metadata("orders", i));
  stop();
  start(two);
  for (int i = 0; i < 4; ++i) {
    EXPECT_EQ(of_log("orders", i), before[static_cast<std::size_t>(i)]);
    EXPECT_EQ(of_metadata("orders", i), before[static_cast<std::size_t>(i)]);
  }
}

TEST_F(DirectoriesTest, TellTheControllerWhetherTheBrokerStoppedCleanly) {
  start(two);
  ASSERT_EQ(create_topic("orders"), errc::none);
  stop();
  start(two);
  EXPECT_FALSE(topic("orders").find(partition_id(0))->recovering);
  broker_.crash(sim::power_cut::lose_all());
  start(two);
  EXPECT_TRUE(topic("orders").find(partition_id(0))->recovering)
      << "its replica may have lost what it had acknowledged";
}

TEST_F(DirectoriesTest, AreToldAnewWhenALogWasMoved) {
  start(two);
  ASSERT_EQ(create_topic("orders", 2), errc::none);
  settle();
  const directory_id before = of_log("orders", 0);
  const bool was_first = before == node_->logs().directory_ids().at(0);
  stop();
  const std::string folder = "/" + storage::partition_directory_name("orders", partition_id(0));
  before_start_ = [&](rt::file_system& files) {
    const auto moved = files.rename((was_first ? "/data" : "/more") + folder, (was_first ? "/more" : "/data") + folder);
    EXPECT_TRUE(moved);
  };
  start(two);
  settle();
  EXPECT_NE(of_log("orders", 0), before);
  EXPECT_EQ(of_metadata("orders", 0), of_log("orders", 0));
}

TEST_F(DirectoriesTest, AreNotTakenForEachOther) {
  start(two);
  stop();
  before_start_ = [](rt::file_system& files) {
    const auto original = files.read_file("/data/meta.properties");
    ASSERT_TRUE(original);
    EXPECT_TRUE(files.write_file_atomically("/more/meta.properties", *original));
  };
  start(two);
  ASSERT_TRUE(start_error_);
  EXPECT_TRUE(start_error_->message.contains("/data and /more have the same directory.id")) << start_error_->message;
}

TEST_F(DirectoriesTest, OfZooKeeperModeAreRefusedWithThatCause) {
  before_start_ = [](rt::file_system& files) {
    EXPECT_TRUE(files.make_directories("/data/orders-0"));
    EXPECT_TRUE(files.write_file_atomically("/data/meta.properties",
                                            as_bytes("version=0\nbroker.id=1\ncluster.id=4L6g3nShT-eMCtK--X86sw\n")));
  };
  start("log.dirs=/data\n");
  ASSERT_TRUE(start_error_);
  EXPECT_TRUE(start_error_->message.contains("/data was written by Kafka in ZooKeeper mode")) << start_error_->message;
}

TEST_F(DirectoriesTest, AreOfANewClusterOnlyAtTheFirstStart) {
  start();
  EXPECT_TRUE(node_->is_new_cluster());
  stop();
  start();
  EXPECT_FALSE(node_->is_new_cluster());
}

TEST_F(DirectoriesTest, OfAClusterThatIsThereServeWhateverTheBootstrapServerIsNow) {
  start();
  stop();
  start("controller.quorum.bootstrap.servers=elsewhere:9193\n");
  EXPECT_FALSE(start_error_);
}

TEST_F(DirectoriesTest, ThatAStartHasHalfFormattedAreFinishedByTheNext) {
  // A meta.properties for each directory.
  for (const int i : {1, 2}) {
    const std::string where = fmt::format("log.dirs=/a{0},/b{0}\nmetadata.log.dir=/b{0}\n", i);
    broker_.disk().fail_nth(sim::disk_op::rename, static_cast<std::uint64_t>(i));
    start(where);
    EXPECT_TRUE(start_error_) << i;
    start_error_.reset();
    ASSERT_TRUE(world_.run_until([&] { return !broker_.running(); }, patience));
    start(where);
    ASSERT_FALSE(start_error_) << i << ": " << start_error_->message;
    stop();
  }
}

// Its disk isn't mounted, say, and later it is.
TEST_F(DirectoriesTest, ThatIsMissingTakesNoRecordsAlong) {
  start(two);
  ASSERT_EQ(create_topic("orders", 2), errc::none);
  settle();
  const int there = of_log("orders", 0) == node_->logs().directory_ids().at(0) ? 0 : 1;
  const int missing = 1 - there;
  const auto produce_to = [&](int partition) {
    const shared_bytes batch = testing::batch_of({"a"}, client_.wall_ms());
    return produce(produce_request("orders", batch, -1, partition));
  };
  for (int i = 0; i < 2; ++i) ASSERT_EQ(produce_to(i).base, offset(0));
  stop();
  before_start_ = [](rt::file_system& files) { EXPECT_TRUE(files.rename("/more", "/away")); };
  for (int i = 0; i < 2; ++i) {
    start(two);
    settle();
    EXPECT_EQ(produce_to(there).base, offset(i + 1));
    EXPECT_NE(produce_to(missing).error, errc::none);
    stop();
  }
  before_start_ = [](rt::file_system& files) {
    EXPECT_TRUE(files.remove_all("/more"));
    EXPECT_TRUE(files.rename("/away", "/more"));
  };
  start(two);
  settle();
  EXPECT_EQ(produce_to(missing).base, offset(1));
}

TEST_F(DirectoriesTest, ThatComeBackMayHoldLogsOfATopicThatWasMadeAgain) {
  start(two);
  ASSERT_EQ(create_topic("orders", 2), errc::none);
  settle();
  stop();
  start("log.dirs=/data\n");
  protocol::delete_topics_request remove;
  remove.topics.emplace_back().name = "orders";
  ask<protocol::delete_topics_response>(remove, 6);
  ASSERT_EQ(create_topic("orders", 2), errc::none);
  const topic_id id = topic("orders").id;
  stop();
  start(two);
  ASSERT_FALSE(start_error_) << start_error_->message;
  EXPECT_EQ(topic("orders").id, id);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(of_log("orders", i), node_->logs().directory_ids().at(0)) << i;
}

TEST_F(DirectoriesTest, MayGoOnceItsLogsLieInAnother) {
  start(two);
  ASSERT_EQ(create_topic("orders", 2), errc::none);
  settle();
  const int moved = of_log("orders", 0) == node_->logs().directory_ids().at(1) ? 0 : 1;
  stop();
  const std::string folder = "/" + storage::partition_directory_name("orders", partition_id(moved));
  before_start_ = [&](rt::file_system& files) { EXPECT_TRUE(files.rename("/more" + folder, "/data" + folder)); };
  start("log.dirs=/data\n");
  settle();
  EXPECT_EQ(topic("orders").find(partition_id(moved))->leader, broker_id(1));
}

TEST_F(DirectoriesTest, InUseAreLeftAlone) {
  start("log.dirs=/data\nmetadata.log.dir=/metadata\n");
  ASSERT_EQ(create_topic("orders"), errc::none);
  const auto contents = [&] {
    std::map<std::string, std::string> out;
    for (const std::string in : {"/data", "/metadata", "/metadata/__cluster_metadata-0"}) {
      for (const auto& entry : *broker_.core().files().list(in)) {
        const std::string path = rt::join_path(in, entry.name);
        if (!entry.is_directory) out[path] = *broker_.disk().content_of(path);
      }
    }
    return out;
  };
  const auto before = contents();
  for (const char* directories :
       {"log.dirs=/data\nmetadata.log.dir=/other\n", "log.dirs=/others\nmetadata.log.dir=/metadata\n"}) {
    const auto config = config::broker_config::load(std::string("node.id=1\nprocess.roles=broker,controller\n"
                                                                "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n"
                                                                "controller.listener.names=CONTROLLER\n"
                                                                "controller.quorum.bootstrap.servers=broker:9093\n") +
                                                    directories);
    ASSERT_TRUE(config.config);
    const connection_factory connections(*config.config);
    const auto second =
        world_.run(broker_, prepare_log_directories(broker_.core(), *config.config, connections, {}), 0, patience);
    ASSERT_FALSE(second);
    EXPECT_EQ(second.error().code, errc::locked);
  }
  EXPECT_EQ(contents(), before);
}

TEST_F(DirectoriesTest, OfTheMetadataAreWhereALostLogIsMadeAnew) {
  start(two);
  const std::array<std::string_view, 4> names{"orders", "b", "c", "d"};
  for (const std::string_view name : names) ASSERT_EQ(create_topic(name), errc::none);
  settle();
  const directory_id wanted = of_metadata("orders", 0);
  // The other directory becomes the emptier one, where a new log would go.
  protocol::delete_topics_request remove;
  for (const std::string_view name : names) {
    if (of_log(name, 0) != wanted) remove.topics.emplace_back().name = name;
  }
  ASSERT_EQ(remove.topics.size(), 2U);
  ask<protocol::delete_topics_response>(remove, 6);
  const std::string in = wanted == node_->logs().directory_ids().at(0) ? "/data" : "/more";
  stop();
  before_start_ = [&](rt::file_system& files) {
    EXPECT_TRUE(files.remove_all(rt::join_path(in, storage::partition_directory_name("orders", partition_id(0)))));
    EXPECT_TRUE(files.sync_directory(in));
  };
  start(two);
  EXPECT_EQ(of_log("orders", 0), wanted);
  EXPECT_EQ(of_metadata("orders", 0), wanted);
}

// Before anything is appended to a log its partition.metadata is on the disk: without it, nothing belongs to a topic.
TEST_F(DirectoriesTest, OfALogThatNamesNoTopicIdStepAside) {
  start();
  ASSERT_EQ(create_topic("orders"), errc::none);
  ASSERT_EQ(produce_values("orders", {"a"}).error, errc::none);
  const topic_id id = topic("orders").id;
  stop();
  const std::string log = *broker_.disk().content_of("/data/orders-0/00000000000000000000.log");
  const std::string metadata = *broker_.disk().content_of("/data/orders-0/partition.metadata");
  before_start_ = [](rt::file_system& files) {
    EXPECT_TRUE(files.remove("/data/orders-0/partition.metadata"));
    EXPECT_TRUE(files.remove("/data/orders-0/.moldau-summary.deleted"));
    EXPECT_TRUE(files.sync_directory("/data/orders-0"));
  };
  start();
  EXPECT_EQ(topic("orders").id, id);
  EXPECT_EQ(broker_.disk().content_of("/data/orders-0/partition.metadata"), metadata);
  EXPECT_EQ(produce_values("orders", {"b"}).base, offset(0));
  std::vector<std::string> aside;
  for (const std::string& path : broker_.disk().files()) {
    if (path.find("data/orders-0.") != std::string::npos && path.ends_with("-stray/00000000000000000000.log")) {
      aside.push_back(*broker_.disk().content_of("/" + path));
    }
  }
  EXPECT_EQ(aside, std::vector{log});
}

TEST_F(DirectoriesTest, WhereAnotherTopicsLogIsInTheWayAreNoReasonToStop) {
  start();
  broker_.disk().put("/data/orders-0/partition.metadata",
                     as_bytes(std::string_view("version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAg")));
  EXPECT_EQ(create_topic("orders"), errc::none);
  EXPECT_EQ(produce_values("orders", {"a"}).error, errc::not_leader_or_follower);
  EXPECT_EQ(create_topic("payments"), errc::none);
  EXPECT_EQ(produce_values("payments", {"a"}).error, errc::none);
}

TEST(RefusedDirectories, AreThoseOfPartitionsThatTheControllerKnows) {
  const topic_id id = *uuid::parse("AAAAAAAAAAAAAAAAAAAAAg");
  protocol::assign_replicas_to_dirs_response answer;
  auto& of = answer.directories.emplace_back().topics.emplace_back();
  of.topic_id = id;
  of.partitions.push_back({.partition_index = partition_id(0), .error_code = errc::none});
  of.partitions.push_back({.partition_index = partition_id(1), .error_code = errc::not_leader_or_follower});
  of.partitions.push_back({.partition_index = partition_id(2), .error_code = errc::unknown_topic_or_partition});
  of.partitions.push_back({.partition_index = partition_id(3), .error_code = errc::unknown_topic_id});
  of.partitions.push_back({.partition_index = partition_id(4), .error_code = errc::unknown_server_error});
  // Partition 1 has moved to another broker, and the topics of 2 and 3 are being deleted.
  EXPECT_EQ(refused(answer),
            (std::vector{std::pair{topic_id_partition{id, partition_id(4)}, errc::unknown_server_error}}));
}

}  // namespace
}  // namespace moldau::broker
