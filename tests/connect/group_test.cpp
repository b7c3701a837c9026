#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <thread>

#include "connect/group/balance.hpp"
#include "connect/group/protocol.hpp"
#include "connect/rest/cluster_link.hpp"
#include "worker_fixture.hpp"

namespace moldau::connect::testing {
namespace {

std::string hex(bytes_view bytes) {
  std::string out;
  for (const std::byte one : bytes) out += fmt::format("{:02x}", std::to_integer<unsigned>(one));
  return out;
}

TEST(ConnectGroupProtocol, HasKafkaConnectsBytes) {
  EXPECT_EQ(hex(encode(subscription{.url = "http://h:8083/", .config_offset = 5})),
            "0002000e687474703a2f2f683a383038332f0000000000000005ffffffff");
  const worker_part part{.leader = "m1",
                         .leader_url = "http://h:8083/",
                         .config_offset = 5,
                         .assigned = {.connectors = {"c"}, .tasks = {{"c", 0}}}};
  EXPECT_EQ(hex(encode(part)),
            "0002000000026d31000e687474703a2f2f683a383038332f00000000000000050000000100016300000002ffffffff00000000"
            "0000000000000000");
  EXPECT_EQ(decode_part(encode(part)).value().assigned, part.assigned);
  EXPECT_FALSE(decode_part(encode(part).slice(0, 40)));
  const subscription running{.url = "u", .current = part.assigned};
  EXPECT_EQ(decode_subscription(encode(running)).value().current, part.assigned);
}

TEST(ConnectSignature, IsAnHmacOfTheBody) {
  // RFC 4231, test case 2.
  EXPECT_EQ(sign("SmVmZQ==", "what do ya want for nothing?"), "W9zBRr9gdU5qBCQmCJV1x1oAPwidJzmDnexYuWTsOEM=");
}

assignment work(int connectors) {
  assignment out;
  for (int i = 0; i < connectors; ++i) {
    out.connectors.insert(fmt::format("c{}", i));
    out.tasks.insert({fmt::format("c{}", i), 0});
  }
  return out;
}

/// Carries a plan out, as the workers do.
void carry_out(const cooperative_balancer::plan& plan, std::map<std::string, assignment>& members) {
  for (const auto& [member, change] : plan.changes) {
    for (const auto& one : change.revoked.connectors) members[member].connectors.erase(one);
    for (const auto& one : change.revoked.tasks) members[member].tasks.erase(one);
    for (const auto& one : change.assigned.connectors) members[member].connectors.insert(one);
    for (const auto& one : change.assigned.tasks) members[member].tasks.insert(one);
  }
}

TEST(CooperativeBalance, ANewWorkerTakesItsShareInTwoRounds) {
  cooperative_balancer leader(300'000);
  std::map<std::string, assignment> members = {{"a", {}}};
  carry_out(leader.perform(work(6), members, 0, 0), members);
  EXPECT_EQ(members["a"], work(6));
  members["b"];
  carry_out(leader.perform(work(6), members, 1, 100'000), members);
  EXPECT_EQ(members["a"].tasks.size(), 3U);
  EXPECT_TRUE(members["b"].tasks.empty());
  carry_out(leader.perform(work(6), members, 2, 100'010), members);
  EXPECT_EQ(members["b"].tasks.size(), 3U);
  EXPECT_EQ(members["b"].connectors.size(), 3U);
}

TEST(CooperativeBalance, LostWorkWaitsForItsWorkerAndGoesToOthersInTheEnd) {
  cooperative_balancer leader(1'000);
  std::map<std::string, assignment> members = {{"a", {}}, {"b", {}}};
  carry_out(leader.perform(work(4), members, 0, 0), members);
  members.erase("b");
  const auto waiting = leader.perform(work(4), members, 1, 10'000);
  EXPECT_EQ(waiting.delay_ms, 1'000);
  carry_out(waiting, members);
  EXPECT_EQ(members["a"].tasks.size(), 2U);
  carry_out(leader.perform(work(4), members, 2, 11'000), members);
  EXPECT_EQ(members["a"], work(4));
}

TEST(CooperativeBalance, WorkersThatComeBackTakeTheLostWorkAtOnce) {
  cooperative_balancer leader(300'000);
  std::map<std::string, assignment> members = {{"a", {}}, {"b", {}}, {"c", {}}};
  carry_out(leader.perform(work(6), members, 0, 0), members);
  members.erase("b");
  members.erase("c");
  carry_out(leader.perform(work(6), members, 1, 10'000), members);
  members["b2"];
  const auto waiting = leader.perform(work(6), members, 2, 10'400);
  EXPECT_EQ(waiting.delay_ms, 299'600);
  carry_out(waiting, members);
  EXPECT_TRUE(members["b2"].tasks.empty());
  members["c2"];
  carry_out(leader.perform(work(6), members, 3, 10'500), members);
  EXPECT_EQ(members["a"].tasks.size(), 2U);
  EXPECT_EQ(members["b2"].tasks.size(), 2U);
  EXPECT_EQ(members["c2"].tasks.size(), 2U);
}

TEST(CooperativeBalance, WorkThatRunsTwiceIsTakenFromBoth) {
  cooperative_balancer leader(1'000);
  std::map<std::string, assignment> members = {{"a", work(1)}, {"b", work(1)}};
  carry_out(leader.perform(work(1), members, 5, 0), members);
  EXPECT_EQ(members["a"].tasks.size() + members["b"].tasks.size(), 0U);
  carry_out(leader.perform(work(1), members, 6, 0), members);
  EXPECT_EQ(members["a"].tasks.size() + members["b"].tasks.size(), 1U);
}

properties group_properties() {
  return {{"group.id", "workers"},
          {"config.storage.replication.factor", "1"},
          {"offset.storage.replication.factor", "1"},
          {"status.storage.replication.factor", "1"},
          {"offset.storage.partitions", "2"},
          {"status.storage.partitions", "1"},
          {"scheduled.rebalance.max.delay.ms", "0"},
          {"heartbeat.interval.ms", "100"}};
}

/// The number of running tasks of each worker.
std::map<std::string, int> workers_of(const json& all) {
  std::map<std::string, int> out;
  for (const auto& [name, one] : all.items()) {
    if (!one.contains("status")) continue;
    for (const json& task : one["status"]["tasks"]) {
      if (task["state"] == "RUNNING") ++out[task["worker_id"].get<std::string>()];
    }
  }
  return out;
}

TEST(DistributedWorkers, ShareTheirWorkAndGoOnWhenOneLeaves) {
  auto cluster = ::moldau::testing::fake_broker::start({.auto_create_topics = true}).value();
  const properties with = group_properties();
  test_worker_process first(cluster, with, {}, true);
  ASSERT_TRUE(first.started()) << first.started().error().message;
  auto second = std::make_unique<test_worker_process>(cluster, with, std::vector<connector_file>(), true);
  ASSERT_TRUE(second->started()) << second->started().error().message;
  for (int i = 0; i < 4; ++i) {
    const auto [status, body] =
        second->ask(http::method::put, fmt::format("/connectors/c{}/config", i),
                    {{"connector.class", "NumbersSource"}, {"topic", "shared"}, {"count", "5"}});
    EXPECT_EQ(status, 201) << body.dump();
  }
  first.wait_for("/connectors?expand=status", [&](const json& all) {
    const auto counts = workers_of(all);
    return counts.size() == 2 && counts.begin()->second == 2 && counts.rbegin()->second == 2;
  });
  // Dashboards sum these over the workers.
  for (test_worker_process* one : {&first, second.get()}) {
    EXPECT_TRUE(one->text_of("/metrics").contains("\nkafka_connect_worker_task_count 2\n"));
  }
  second.reset();
  first.wait_for("/connectors?expand=status", [&](const json& all) {
    const auto counts = workers_of(all);
    return counts.size() == 1 && counts.begin()->second == 4;
  });
  first.wait_for("/connectors", [&](const json&) {
    return first.text_of("/metrics").contains("\nkafka_connect_worker_rebalance_rebalancing 0\n");
  });
  EXPECT_GE(cluster.records({"shared", partition_id(0)}).size(), 20U);
}

TEST(DistributedWorkers, WaitUntilTheirBrokerKnowsATopicThatAnotherHasCreated) {
  using ::moldau::testing::api;
  auto cluster = ::moldau::testing::fake_broker::start().value();
  for (const char* const name : {"configs", "statuses"}) {
    ASSERT_TRUE(cluster.create_topic({.name = name, .configs = {{"cleanup.policy", "compact"}}}));
  }
  properties with = group_properties();
  with.insert(
      {{"config.storage.topic", "configs"}, {"status.storage.topic", "statuses"}, {"offset.storage.topic", "offsets"}});
  cluster.inject({.of = api::create_topics, .code = errc::topic_already_exists});
  // The topic appears only once the worker has asked for it several times.
  const std::jthread late_broker([&](const std::stop_token& stop) {
    const auto asks_for_topic = [](const ::moldau::testing::seen_request& one) {
      return one.api == api::metadata && one.client_id == "connect-offsets";
    };
    while (!stop.stop_requested() && std::ranges::count_if(cluster.requests(), asks_for_topic) < 6) {
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    EXPECT_TRUE(cluster.create_topic({.name = "offsets"}));
  });
  const test_worker_process worker(cluster, with, {}, true);
  EXPECT_TRUE(worker.started()) << worker.started().error().message;
  EXPECT_EQ(cluster.faults_left(), 0U);
}

TEST(DistributedWorkers, RestoreAStatusThatAFormerOwnerOverwrote) {
  auto cluster = ::moldau::testing::fake_broker::start({.auto_create_topics = true}).value();
  properties with = group_properties();
  with["status.storage.topic"] = "statuses";
  test_worker_process worker(cluster, with, {}, true);
  ASSERT_TRUE(worker.started()) << worker.started().error().message;
  const auto [created, body] = worker.ask(http::method::put, "/connectors/c/config",
                                          {{"connector.class", "Exclusive"}, {"place", "restored"}, {"id", "c"}});
  ASSERT_EQ(created, 201) << body.dump();
  worker.wait_for("/connectors?expand=status", [](const json& all) { return workers_of(all).size() == 1; });

  const topic_partition statuses{"statuses", partition_id(0)};
  const std::string key = "status-task-c-0";
  const auto last_status = [&] {
    json out;
    for (const auto& one : cluster.records(statuses)) {
      if (one.key == key) out = json::parse(one.value.value());
    }
    return out;
  };
  const json own = last_status();
  // A worker that wakes from a long pause reports from its old generation, or stops the task after it has rejoined.
  for (const char* late : {R"({"state":"RUNNING","worker_id":"paused:8083","generation":0})",
                           R"({"state":"UNASSIGNED","worker_id":"paused:8083","generation":1000})"}) {
    ASSERT_TRUE(cluster.append(statuses, {.key = key, .value = late}));
    worker.wait_for("/connectors/c/tasks/0/status", [&](const json& shown) {
      return last_status() == own && shown["state"] == "RUNNING" && shown["worker_id"] == own["worker_id"];
    });
  }
}

class DistributedWorkersByProtocol : public ::testing::TestWithParam<std::string> {};

TEST_P(DistributedWorkersByProtocol, RunEachTaskOnceWhileRebalancesFollowEachOtherClosely) {
  auto cluster = ::moldau::testing::fake_broker::start({.auto_create_topics = true}).value();
  properties with = group_properties();
  with["connect.protocol"] = GetParam();
  const std::string place = "exclusive-" + GetParam();
  constexpr int share = 6;
  constexpr int connectors = 3 * share;
  std::vector<std::unique_ptr<test_worker_process>> workers;
  {
    // Workers that join meanwhile cause revocations between the rebalances for new connectors.
    std::vector<std::jthread> requests;
    for (int i = 0; i < connectors; ++i) {
      if (i % share == 0) {
        workers.push_back(std::make_unique<test_worker_process>(cluster, with, std::vector<connector_file>(), true));
        ASSERT_TRUE(workers.back()->started()) << workers.back()->started().error().message;
      }
      requests.emplace_back([&place, &worker = *workers.back(), i] {
        const auto [status, body] =
            worker.ask(http::method::put, fmt::format("/connectors/c{}/config", i),
                       {{"connector.class", "Exclusive"}, {"place", place}, {"id", std::to_string(i)}});
        EXPECT_EQ(status, 201) << body.dump();
      });
    }
  }
  memory& counts = memory::at(place);
  workers.front()->wait_for("/connectors?expand=status", [&](const json& all) {
    const auto shares = workers_of(all);
    const std::lock_guard held(counts.mutex);
    return shares.size() == 3 && std::ranges::all_of(shares, [](const auto& one) { return one.second == share; }) &&
           std::ranges::count_if(counts.instances, [](const auto& one) { return one.second == 1; }) == connectors;
  });
  const std::lock_guard held(counts.mutex);
  EXPECT_EQ(counts.overlaps, 0);
}

INSTANTIATE_TEST_SUITE_P(Protocols, DistributedWorkersByProtocol, ::testing::Values("sessioned", "eager"));

}  // namespace
}  // namespace moldau::connect::testing
