#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/config/broker_config.hpp"
#include "core/wire/protocol/allocate_producer_ids_request.hpp"
#include "core/wire/protocol/allocate_producer_ids_response.hpp"
#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "core/wire/protocol/describe_quorum_request.hpp"
#include "core/wire/protocol/describe_quorum_response.hpp"
#include "core/wire/protocol/offset_commit_request.hpp"
#include "core/wire/protocol/offset_commit_response.hpp"
#include "server/broker/node.hpp"
#include "server/broker/tests/test_client.hpp"
#include "server/broker/wiring/metadata_service.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::broker {
namespace {

using namespace std::chrono_literals;
using testing::test_client;
namespace sim = moldau::testing::sim;
namespace quorum_protocol = wire::protocol;

/// Whole nodes on simulated hosts, which find one another by controller.quorum.voters.
class SeveralNodesTest : public ::testing::Test {
 protected:
  static constexpr std::chrono::seconds patience{60};

  struct member {
    sim::host* host = nullptr;
    std::string properties;
    node* running = nullptr;
    rt::event* stop = nullptr;
    bool stop_wanted = false;
    std::optional<error> refused;
    bool serves = false;
    bool may_fail = false;
  };

  SeveralNodesTest() : world_(23, sim::calm()), client_(world_.add_host("client", 1)) {}

  member& launch(int id, std::string_view role = "broker,controller") {
    member& out = members_[id];
    if (out.host == nullptr) {
      const auto listeners_on = [role](std::string_view host) {
        std::vector<std::string> all;
        if (role != "controller") all.push_back(fmt::format("PLAINTEXT://{}:9092", host));
        if (role != "broker") all.push_back(fmt::format("CONTROLLER://{}:9093", host));
        return fmt::to_string(fmt::join(all, ","));
      };
      out.host = &world_.add_host("node" + std::to_string(id), 1);
      out.properties = fmt::format(
          "node.id={}\nprocess.roles={}\nlisteners={}\nadvertised.listeners={}\n"
          "controller.listener.names=CONTROLLER\n"
          "controller.quorum.voters=1@node1:9093,2@node2:9093,3@node3:9093\nlog.dirs=/data\n",
          id, role, listeners_on(""), listeners_on("node" + std::to_string(id)));
      out.host->start([&out](sim::host& host) { return run(host, out); });
    } else {
      out.host->restart();
    }
    return out;
  }
  void start_three() {
    for (const int id : {1, 2, 3}) launch(id);
    await("three nodes serve", [this] { return std::ranges::all_of(members_, &member::serves, &entry::second); });
  }
  void await(std::string_view what, const std::function<bool()>& holds, std::chrono::seconds within = patience) {
    ASSERT_TRUE(world_.run_until(holds, within)) << what << "\n" << world_.report();
  }
  void crash(int id) {
    member& one = members_.at(id);
    one.host->crash(sim::power_cut::lose_all());
    one.running = nullptr;
    one.serves = false;
  }
  /// The node that leads the quorum; 0: none.
  int leader() const {
    for (const auto& [id, one] : members_) {
      if (one.serves && one.running->metadata().leads()) return id;
    }
    return 0;
  }
  errc create_topic(int through, std::string_view name, std::int16_t replicas) {
    quorum_protocol::create_topics_request request;
    request.timeout_ms = 10'000;
    auto& topic = request.topics.emplace_back();
    topic.name = name;
    topic.num_partitions = 1;
    topic.replication_factor = replicas;
    const auto got =
        world_.run(client_, ask<quorum_protocol::create_topics_response>(through, request, 7), 0, patience);
    if (!got) return got.error().code;
    return got->message.topics.front().error_code;
  }
  template <typename Response, typename Request>
  rt::task<result<test_client::reply<Response>>> ask(int of, Request request, std::int16_t version,
                                                     std::uint16_t port = 9092) {
    auto connection = co_await test_client::connect(client_.core(), {"node" + std::to_string(of), port});
    if (!connection) co_return std::unexpected<error>(connection.error());
    co_return co_await connection->template call<Response>(request, version);
  }

  using entry = std::pair<const int, member>;
  sim::simulator world_;
  sim::host& client_;
  std::map<int, member> members_;

 private:
  static rt::task<void> run(sim::host& host, member& self) {
    auto loaded = config::broker_config::load(self.properties);
    EXPECT_TRUE(loaded.config) << config::to_text(loaded.errors, "test");
    rt::event stop;
    self.stop = &stop;
    node::options options;
    for (unsigned i = 0; i < host.core_count(); ++i) options.cores.push_back(&host.core(i));
    options.config = std::make_shared<const config::broker_config>(*std::move(loaded.config));
    options.on_fatal = [&self](const error& why) { EXPECT_TRUE(self.may_fail) << why.message; };
    node here(std::move(options));
    self.running = &here;
    const auto started = co_await here.start();
    if (!started) {
      self.refused = started.error();
      co_await here.abandon();
    } else {
      self.serves = true;
      while (!self.stop_wanted) co_await stop.wait();
      self.serves = false;
      co_await here.stop();
    }
    self.running = nullptr;
  }
};

TEST_F(SeveralNodesTest, FreshOnesAgreeOnOneClusterAndCreateTopicsThroughAnyOfThem) {
  start_three();
  for (const int id : {1, 2, 3}) {
    EXPECT_EQ(members_.at(id).running->cluster_id(), members_.at(1).running->cluster_id());
    EXPECT_EQ(create_topic(id, "through-" + std::to_string(id), 3), errc::none);
  }
  await("all know all topics", [this] {
    return std::ranges::all_of(
        members_, [](const auto& one) { return one.second.running->view().image->find_topic("through-3") != nullptr; });
  });
}

TEST_F(SeveralNodesTest, HaveAnotherControllerSoonAfterTheActiveOneDied) {
  start_three();
  const int old = leader();
  ASSERT_NE(old, 0);
  crash(old);
  await("another leads", [this] { return leader() != 0; }, 5s);
  const int through = old == 1 ? 2 : 1;
  EXPECT_EQ(create_topic(through, "orders", 2), errc::none);
  launch(old);
  await("it is back and has what it missed", [&] {
    const member& one = members_.at(old);
    return one.serves && one.running->view().image->find_topic("orders") != nullptr;
  });
}

// The previous registration may lack a feature, such as tiered storage, and the controller would refuse its use.
TEST_F(SeveralNodesTest, AreReadyOnlyAfterTheirControllerHasRegisteredAgain) {
  launch(1);
  launch(2);
  launch(3, "controller");
  const auto registrations = [this] { return *members_.at(leader()).running->view().image->controllers; };
  await("three nodes serve", [this] { return std::ranges::all_of(members_, &member::serves, &entry::second); });
  await("three controllers are registered", [&] { return leader() != 0 && registrations().size() == 3; });
  for (auto& [id, one] : members_) {
    const uuid previous = registrations().at(broker_id(id))->incarnation;
    crash(id);
    launch(id);
    await("the node serves again", [&one] { return one.serves; });
    ASSERT_NE(leader(), 0);
    EXPECT_NE(registrations().at(broker_id(id))->incarnation, previous) << id;
  }
}

TEST_F(SeveralNodesTest, LetABrokerJoin) {
  start_three();
  launch(4, "broker");
  await("the fourth serves", [this] { return members_.at(4).serves; });
  EXPECT_EQ(members_.at(4).running->cluster_id(), members_.at(1).running->cluster_id());
  EXPECT_EQ(create_topic(4, "wide", 4), errc::none);
  quorum_protocol::describe_quorum_request request;
  auto& topic = request.topics.emplace_back();
  topic.topic_name = "__cluster_metadata";
  topic.partitions.emplace_back();
  const auto told = world_.run(client_, ask<quorum_protocol::describe_quorum_response>(4, request, 2), 0, patience);
  ASSERT_TRUE(told);
  const auto& partition = told->message.topics.front().partitions.front();
  EXPECT_EQ(partition.leader_id, broker_id(leader()));
  EXPECT_EQ(partition.current_voters.size(), 3U);
  EXPECT_EQ(partition.observers.size(), 1U);
}

TEST_F(SeveralNodesTest, LetABrokerJoinWhenTheControllersDiskFailsDuringItsRegistration) {
  start_three();
  const int old = leader();
  ASSERT_NE(old, 0);
  members_.at(old).may_fail = true;
  const member& joining = launch(4, "broker");
  // The registration follows as soon as the broker knows the leader.
  await("the fourth has formatted its disk", [&] { return joining.running && !joining.running->cluster_id().empty(); });
  members_.at(old).host->disk().fail_next_writeback("/data/__cluster_metadata-0");
  await("the controller's disk has failed", [&] { return members_.at(old).host->disk().failures_to_come() == 0; });
  world_.run_for(100ms);
  crash(old);
  await("the fourth serves or gives up", [&] { return joining.serves || joining.refused; });
  EXPECT_TRUE(joining.serves) << joining.refused->message;
}

// A broker of release 0.6 would take a storage error as final.
TEST_F(SeveralNodesTest, SendABrokerToTheNextControllerWhenTheControllersDiskFails) {
  start_three();
  const int active = leader();
  ASSERT_NE(active, 0);
  member& controller = members_.at(active);
  quorum_protocol::allocate_producer_ids_request request;
  request.broker_id = broker_id(active == 1 ? 2 : 1);
  request.broker_epoch = controller.running->view().image->find_broker(request.broker_id)->epoch;
  controller.may_fail = true;
  controller.host->disk().fail_next_writeback("/data/__cluster_metadata-0");
  const auto got =
      world_.run(client_, ask<quorum_protocol::allocate_producer_ids_response>(active, request, 0, 9093), 0, patience);
  ASSERT_TRUE(got) << got.error().message;
  EXPECT_EQ(got->message.error_code, errc::not_controller);
}

// Asked as any node that may know who leads, the leader answers with records at once.
TEST_F(SeveralNodesTest, LetABrokerGoOnThatWasCutOffWhileTheMetadataMovedOn) {
  start_three();
  launch(4, "broker");
  await("the fourth serves", [this] { return members_.at(4).serves; });
  for (int round = 0; round < 6; ++round) {
    world_.net().isolate(*members_.at(4).host);
    const std::string name = "topic-" + std::to_string(round);
    EXPECT_EQ(create_topic(1, name, 1), errc::none);
    world_.run_for(4s);
    world_.net().heal_all();
    await("it has what it missed", [&] { return members_.at(4).running->view().image->find_topic(name) != nullptr; });
  }
}

TEST_F(SeveralNodesTest, ServeTheGroupsOfOnePartitionWhileAnotherWaitsForItsFollowers) {
  start_three();
  launch(4, "broker");
  await("the fourth serves", [this] { return members_.at(4).serves; });
  quorum_protocol::create_topics_request create;
  create.timeout_ms = 10'000;
  auto& topic = create.topics.emplace_back();
  topic.name = "__consumer_offsets";
  topic.num_partitions = topic.replication_factor = -1;
  const std::vector<broker_id> with_fourth{broker_id(1), broker_id(2), broker_id(4)};
  const std::vector<broker_id> without{broker_id(1), broker_id(2), broker_id(3)};
  topic.assignments.push_back(
      {.partition_index = partition_id(0), .broker_ids = {with_fourth.begin(), with_fourth.end()}});
  topic.assignments.push_back({.partition_index = partition_id(1), .broker_ids = {without.begin(), without.end()}});
  ASSERT_EQ(world_.run(client_, ask<quorum_protocol::create_topics_response>(1, create, 7), 0, patience)
                ->message.topics.front()
                .error_code,
            errc::none);
  ASSERT_EQ(create_topic(1, "orders", 1), errc::none);
  // By their hashes, "b" is in partition 0 and "a" in partition 1.
  const auto commit = [&](std::string_view group, int to) {
    quorum_protocol::offset_commit_request request;
    request.group_id = group;
    auto& of = request.topics.emplace_back();
    of.name = "orders";
    of.partitions.push_back({.partition_index = partition_id(0), .committed_offset = offset(7)});
    const auto got = world_.run(client_, ask<quorum_protocol::offset_commit_response>(to, request, 8), 0, patience);
    return got ? got->message.topics.front().partitions.front().error_code : got.error().code;
  };
  world_.run_for(2s);
  ASSERT_EQ(commit("a", 1), errc::none);
  ASSERT_EQ(commit("b", 1), errc::none);
  members_.at(4).host->pause(8s);
  members_.at(1).host->kill();
  members_.at(1).serves = false;
  world_.run_for(3s);
  EXPECT_EQ(commit("b", 2), errc::coordinator_load_in_progress);
  EXPECT_EQ(commit("a", 2), errc::none);
}

}  // namespace
}  // namespace moldau::broker
