// Someone who sets nothing loses nothing: whole clusters without an optional property. MOLDAU_SIM_SEEDS sets how many
// seeds run.
#include <cstdlib>

#include "server/broker/node.hpp"
#include "server/broker/shard.hpp"
#include "server/metadata/image.hpp"
#include "server/replica/partition.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/client_transaction_workload.hpp"
#include "tests/sim/queue_workload.hpp"

namespace moldau::scenarios {
namespace {

using namespace std::chrono_literals;

/// Each node writes about a hundred partitions of internal topics, so a run costs several of the usual scenarios.
std::uint64_t count_default_seeds() {
  const char* const wanted = std::getenv("MOLDAU_SIM_SEEDS");
  return 1 + (wanted != nullptr ? std::stoull(wanted) / 20 : 0);
}

rt::task<void> create_default_topics(client::client_options to_cluster, std::vector<std::string> names) {
  client::admin admin = client::admin::make(std::move(to_cluster)).value();
  std::vector<client::new_topic> topics;
  topics.reserve(names.size());
  for (const std::string& name : names) topics.push_back({.name = name, .partitions = 2});
  const auto made = (co_await admin.create_topics(topics)).value();
  for (const auto& [name, outcome] : made) EXPECT_TRUE(outcome) << name << ": " << outcome.error().message;
  static_cast<void>(co_await admin.close());
}

rt::task<void> write_year_old_record(client::client_options to_cluster, std::int64_t now_ms) {
  client::producer writer = client::producer::make({.client = std::move(to_cluster)}).value();
  const std::int64_t year_ms = 365LL * 24 * 3'600'000;
  const auto sent = co_await writer.send(
      {.topic = "history", .partition = partition_id(0), .value = as_bytes("old"), .timestamp_ms = now_ms - year_ms});
  EXPECT_TRUE(sent);
  static_cast<void>(co_await writer.close());
}

void expect_topics_fit(const metadata::image& cluster, std::size_t nodes) {
  for (const char* name : {"in", "out", "history", "jobs", "dlq.workers", "__consumer_offsets", "__transaction_state",
                           "__share_group_state"}) {
    SCOPED_TRACE(name);
    const metadata::topic* topic = cluster.find_topic(name);
    ASSERT_NE(topic, nullptr);
    for (const auto& partition : topic->partitions)
      EXPECT_EQ(partition->replicas.size(), std::min<std::size_t>(nodes, 3));
    const auto& own = cluster.config_of(metadata::config_resource_type::topic, name);
    const auto minimum = own.find("min.insync.replicas");
    EXPECT_EQ(minimum == own.end() ? "1" : minimum->second, nodes >= 3 ? "2" : "1");
  }
}

void expect_old_record_survives_retention(testing::sim::simulator& world, broker_group& brokers) {
  std::size_t replicas = 0;
  for (std::size_t i = 0; i < brokers.size(); ++i) {
    replica::partition* const replica = brokers.find_replica(i, "history", partition_id(0));
    if (replica == nullptr) continue;
    ++replicas;
    const unsigned core = brokers.at(i).node()->shard_of(0).core_of(replica->id());
    EXPECT_TRUE(world.run(brokers.at(i).host(), replica->log().apply_retention(), core));
    EXPECT_EQ(replica->log().log_start(), offset(0)) << "node " << i + 1;
    EXPECT_EQ(replica->log().log_end(), offset(1)) << "node " << i + 1;
  }
  EXPECT_EQ(replicas, std::min<std::size_t>(brokers.size(), 3));
}

class ClusterWithoutSettings : public ::testing::TestWithParam<std::size_t> {};

TEST_P(ClusterWithoutSettings, KeepsEveryCommittedRecordAndJobAndNoAbortedRecord) {
  const std::size_t nodes = GetParam();
  for (std::uint64_t seed = 1; seed <= count_default_seeds() && !HasFailure(); ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    testing::sim::simulator world(seed * 10 + nodes, testing::sim::calm());
    verdict found;
    broker_group brokers(world, nodes, "", found, controller_roles::combined, node_tuning::none);
    testing::sim::host& app = world.add_host("app");
    const client::client_options to_cluster{
        .bootstrap_servers = brokers.addresses(), .request_timeout_ms = 3'000, .world = moldau::world(app.core())};
    brokers.start();
    world.run(app, create_default_topics(to_cluster, {"in", "history", "jobs"}));
    client::queue_workload queue(world, app, to_cluster);
    queue.send_jobs();
    world.run(app, write_year_old_record(to_cluster, app.wall_ms()));

    const std::size_t victim = world.random().below(nodes);
    if (nodes >= 3) {
      // The other topics, internal ones too, are created while a node is down.
      EXPECT_TRUE(brokers.live_until([&] { return brokers.find_gap().empty(); }, 2min)) << brokers.find_gap();
      brokers.at(victim).host().kill();
      brokers.live(15s);
    }
    world.run(app, create_default_topics(to_cluster, {"out"}));
    client::transaction_workload load(world, app, to_cluster);
    load.start();
    queue.start_workers();
    const auto await_progress = [&] {
      const std::size_t committed = load.count("committed");
      const std::size_t aborted = load.count("aborted");
      EXPECT_TRUE(brokers.live_until(
          [&] { return load.count("committed") > committed + 2 && load.count("aborted") > aborted; }, 2min))
          << "no progress";
    };
    await_progress();
    queue.await_first_deliveries();
    EXPECT_TRUE(brokers.all_ready());
    EXPECT_TRUE(brokers.live_until([&] { return brokers.find_gap().empty(); }, 2min)) << brokers.find_gap();

    // The node dies while some jobs are locked, and others wait for their next delivery.
    queue.send_jobs();
    queue.await_first_deliveries();
    testing::sim::host& struck = brokers.at(world.random().below(nodes)).host();
    struck.kill();
    if (nodes >= 3) {
      struck.disk().image() = {};
      await_progress();
    }
    EXPECT_TRUE(brokers.all_ready());
    load.finish_and_check();
    queue.finish_and_check();

    EXPECT_TRUE(brokers.live_until([&] { return brokers.find_gap().empty(); }, 2min)) << brokers.find_gap();
    expect_topics_fit(*brokers.newest_image(), nodes);
    expect_old_record_survives_retention(world, brokers);
    EXPECT_THAT(found.first(), ::testing::IsEmpty());
    if (HasFailure()) fmt::print("{}\n", world.report(60));
    for (const auto& host : world.hosts()) host->kill();
  }
}

INSTANTIATE_TEST_SUITE_P(Nodes, ClusterWithoutSettings, ::testing::Range<std::size_t>(1, 6));

}  // namespace
}  // namespace moldau::scenarios
