#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <list>
#include <random>

#include "core/wire/protocol/create_acls_request.hpp"
#include "core/wire/protocol/create_acls_response.hpp"
#include "core/wire/protocol/find_coordinator_request.hpp"
#include "core/wire/protocol/find_coordinator_response.hpp"
#include "core/wire/protocol/streams_group_describe_request.hpp"
#include "core/wire/protocol/streams_group_describe_response.hpp"
#include "core/wire/protocol/streams_group_heartbeat_response.hpp"
#include "server/broker/tests/broker_fixture.hpp"
#include "server/broker/tests/quorum_cluster.hpp"
#include "server/broker/wiring/group_service.hpp"
#include "server/coord/tests/streams_thread.hpp"
#include "server/metadata/acls.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {
namespace {
namespace streams_group_tests {

using namespace std::chrono_literals;
using namespace wire::protocol;
using coord::testing::streams_thread;
using ::testing::HasSubstr;

void take_response(streams_thread& thread, const streams_group_heartbeat_response& response) {
  std::optional<coord::task_set> tasks;
  if (response.active_tasks) {
    coord::add_tasks(tasks.emplace(), *response.active_tasks, coord::task_role::active);
    coord::add_tasks(*tasks, response.standby_tasks.value(), coord::task_role::standby);
  }
  thread.take(response.error_code, response.member_epoch, std::move(tasks));
}

class StreamsGroupsTest : public testing::broker_fixture {
 public:
  void start_with(std::string_view properties = {}) {
    start(fmt::format("offsets.topic.num.partitions=1\ngroup.streams.initial.rebalance.delay.ms=0\n{}", properties));
    EXPECT_EQ(create_topic("t", 2), errc::none);
    ask<find_coordinator_response>(find_coordinator_request{.key = "g"}, 3);
    world_.run_for(1s);
  }
  /// The error's message, or the statuses' details.
  std::string step(streams_thread& thread) {
    const auto response = ask<streams_group_heartbeat_response>(thread.request(), 0);
    take_response(thread, response.message);
    error_ = response.message.error_code;
    std::string out(response.message.error_message.value_or(""));
    for (const auto& status : response.message.status.value()) out += status.status_detail;
    world_.run_for(2s);
    return out;
  }
  auto describe() { return ask<streams_group_describe_response>(streams_group_describe_request{{"g"}}, 0); }
  void deny(metadata::acl_resource resource, std::string_view name, metadata::acl_operation operation) {
    create_acls_request request;
    for (const bool allows : {true, false}) {
      request.creations.push_back({.resource_type = std::to_underlying(resource),
                                   .resource_name = name,
                                   .resource_pattern_type = std::to_underlying(metadata::acl_pattern::literal),
                                   .principal = anonymous_principal,
                                   .host = "*",
                                   .operation = std::to_underlying(allows ? metadata::acl_operation::all : operation),
                                   .permission_type = std::to_underlying(allows ? metadata::acl_permission::allow
                                                                                : metadata::acl_permission::deny)});
    }
    ASSERT_EQ(ask<create_acls_response>(request, 3).message.results.at(1).error_code, errc::none);
  }
  const metadata::image& image() { return node_->shard_of(0).image(); }

  streams_thread first_{"a", "p", 7000};
  errc error_ = errc::none;
};

TEST_F(StreamsGroupsTest, CreatesInternalTopicsAndFollowsTheGroupsSettings) {
  start_with();
  EXPECT_THAT(step(first_), HasSubstr("don't exist yet"));
  ASSERT_NE(image().find_topic("g-changelog"), nullptr);
  EXPECT_EQ(image().config_of(metadata::config_resource_type::topic, "g-changelog").at("cleanup.policy"), "compact");
  ASSERT_EQ(set_config(32, "g", "streams.num.standby.replicas", "1"), errc::none);
  streams_thread second{"b", "q"};
  for (int round = 0; round < 4; ++round) EXPECT_EQ(step(first_) + step(second), "");
  EXPECT_EQ(first_.running.size() + second.running.size(), 6U);

  const auto described = describe();
  const auto& group = described.message.groups.at(0);
  EXPECT_EQ(group.group_state, "Stable");
  EXPECT_EQ(group.topology->subtopologies->at(1).state_changelog_topics.at(0).partitions, 2);
  EXPECT_EQ(group.members.at(0).user_endpoint->port, 7000);
  EXPECT_EQ(group.members.at(0).assignment.standby_tasks.size(), 1U);
  EXPECT_TRUE(group.members.at(1).assignment == group.members.at(1).target_assignment);
}

TEST_F(StreamsGroupsTest, SaysWhyATopicCannotBeCreated) {
  start_with();
  first_.topology.subtopologies.at(1).state_changelog_topics.at(0).replication_factor = 3;
  EXPECT_THAT(step(first_), HasSubstr("Topic g-changelog can't be created"));
}

TEST_F(StreamsGroupsTest, ActsWithTheMembersRights) {
  start_with(
      "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
      "allow.everyone.if.no.acl.found=true\n");
  deny(metadata::acl_resource::cluster, metadata::cluster_resource_name, metadata::acl_operation::create);
  deny(metadata::acl_resource::topic, "g-changelog", metadata::acl_operation::create);
  EXPECT_THAT(step(first_), HasSubstr("Topic g-changelog can't be created"));
  EXPECT_EQ(image().find_topic("g-changelog"), nullptr);
  EXPECT_NE(image().find_topic("g-repartition"), nullptr);

  streams_thread second{"b", "q"};
  second.topology.subtopologies.at(0).source_topics = {"__consumer_offsets"};
  EXPECT_THAT(step(second), HasSubstr("the broker's own topic"));
  deny(metadata::acl_resource::topic, "g-repartition", metadata::acl_operation::describe);
  second.topology = first_.topology;
  step(second);
  EXPECT_EQ(error_, errc::topic_authorization_failed);
  EXPECT_EQ(describe().message.groups.at(0).error_code, errc::topic_authorization_failed);
  EXPECT_FALSE(describe().message.groups.at(0).topology);
  deny(metadata::acl_resource::group, "g", metadata::acl_operation::read);
  step(first_);
  EXPECT_EQ(error_, errc::group_authorization_failed);
}

TEST_F(StreamsGroupsTest, LogsTheSettingThatTurnsThemOffOnce) {
  start_with("group.coordinator.rebalance.protocols=classic,consumer\n");
  for (int heartbeat = 0; heartbeat < 2; ++heartbeat) step(first_);
  EXPECT_EQ(error_, errc::unsupported_version);
  const auto names_it = [](const auto& line) {
    return line.message.contains("refused") && line.message.contains("group.coordinator.rebalance.protocols");
  };
  EXPECT_EQ(std::ranges::count_if(world_.logs().lines(), names_it), 1);
  EXPECT_EQ(describe().message.groups.at(0).error_code, errc::unsupported_version);
}

/// Threads of a streams group on three nodes, whose coordinator is killed, also in the middle of a heartbeat.
class failover_run {
 public:
  explicit failover_run(std::uint64_t seed)
      : random_(seed),
        cluster_(fmt::format("{}offsets.topic.num.partitions=1\noffsets.topic.replication.factor=3\n"
                             "min.insync.replicas=2\ngroup.streams.num.standby.replicas=1\n",
                             testing::quorum_cluster::three_voters),
                 seed) {}

  void run() {
    ASSERT_TRUE(cluster_.start());
    ASSERT_EQ(cluster_.create_topic(1, "t", 4), errc::none);
    for (int i = 0; i < 3; ++i) start_thread();
    run_rounds(4);
    for (int failover = 0; failover < 3; ++failover) {
      start_thread();
      if (random_() % 2 == 0) threads_.pop_front();
      run_rounds(random_() % 3);
      const int victim = find_coordinator();
      ASSERT_NE(victim, 0);
      kill_during_heartbeat(victim, threads_.back());
      run_rounds(5);
      ASSERT_NE(find_coordinator(), victim);
      ASSERT_TRUE(cluster_.start({victim}));
      run_rounds(2);
    }
    run_rounds(15);
    ASSERT_NE(stored(), nullptr);
    EXPECT_EQ(stored()->state().name(), "Stable");
    EXPECT_EQ(stored()->state().members.size(), threads_.size());
    std::size_t running = 0;
    for (const streams_thread& thread : threads_) running += thread.running.size();
    EXPECT_EQ(running, 12U) << "eight active tasks and four standbys";
  }

 private:
  void start_thread() {
    ++started_;
    threads_.push_back({fmt::format("m{}", started_), fmt::format("p{}", started_ % 3)});
  }
  static rt::task<std::optional<testing::test_client>> send_heartbeat(rt::world& from, int node, shared_bytes frame) {
    auto connection = co_await testing::test_client::connect(from, {fmt::format("node{}", node), 9092});
    if (!connection || !co_await connection->send(std::move(frame))) co_return std::nullopt;
    co_return *std::move(connection);
  }
  /// The heartbeat's records may be unwritten, written, replicated or committed by then.
  void kill_during_heartbeat(int victim, streams_thread& thread) {
    auto& client = cluster_.world.host_named("client");
    const auto frame = testing::test_client::frame_of(thread.request(), 0, 1);
    const auto connection = cluster_.world.run(client, send_heartbeat(client.core(), victim, frame));
    EXPECT_TRUE(connection);
    cluster_.world.run_for(std::chrono::microseconds(random_() % 4000));
    cluster_.kill(victim);
    thread.must_report = true;
  }
  int find_coordinator() {
    for (const int id : {1, 2, 3}) {
      if (!cluster_.at(id).serves) continue;
      const auto found = cluster_.ask<find_coordinator_response>(id, find_coordinator_request{.key = "g"}, 3);
      if (found && found->message.error_code == errc::none) return coordinator_ = found->message.node_id.value();
    }
    return 0;
  }
  const coord::streams_group* stored() {
    for (const auto* one : cluster_.at(coordinator_).running->shard_of(0).groups().loaded())
      return one->find_streams("g");
    return nullptr;
  }
  void run_rounds(std::uint64_t rounds) {
    for (; rounds > 0; --rounds) {
      for (streams_thread& thread : threads_) heartbeat(thread);
      cluster_.world.run_for(4s);
    }
  }
  void heartbeat(streams_thread& thread) {
    const auto response = cluster_.ask<streams_group_heartbeat_response>(coordinator_, thread.request(), 0);
    const errc error = response ? response->message.error_code : errc::network_exception;
    if (error != errc::none) {
      // A new coordinator has all that the old one has acknowledged, so a live member is never fenced.
      EXPECT_THAT(error, ::testing::AnyOf(errc::network_exception, errc::not_coordinator,
                                          errc::coordinator_not_available, errc::coordinator_load_in_progress));
      thread.must_report = true;
      find_coordinator();
      return;
    }
    EXPECT_GE(response->message.member_epoch, thread.epoch);
    take_response(thread, response->message);
    coord::task_set active;
    for (const streams_thread& other : threads_) {
      for (const coord::streams_task& task : other.running) {
        EXPECT_TRUE(task.role != coord::task_role::active || active.insert(task).second);
      }
    }
  }

  std::mt19937_64 random_;
  testing::quorum_cluster cluster_;
  std::list<streams_thread> threads_;
  int started_ = 0;
  int coordinator_ = 1;
};

TEST(StreamsGroupFailover, KeepsMembersAndNeverSharesAnActiveTask) {
  const char* wanted = std::getenv("MOLDAU_GROUP_SEEDS");  // NOLINT(concurrency-mt-unsafe): no other thread runs
  const std::uint64_t seeds = wanted == nullptr ? 3 : std::strtoull(wanted, nullptr, 10);
  for (std::uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    failover_run(seed).run();
  }
}

}  // namespace streams_group_tests
}  // namespace
}  // namespace moldau::broker
