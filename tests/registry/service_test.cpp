// Three registries on one topic in the simulator, while the brokers lose requests and responses.

#include "server/registry/service.hpp"

#include <fmt/format.h>

#include <map>
#include <set>

#include "core/http/client.hpp"
#include "core/schema/definitions.hpp"
#include "core/values/json.hpp"
#include "moldau/testing/fake_broker.hpp"
#include "samples.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::registry_tests {
namespace {

using moldau::testing::fault;
using namespace std::chrono_literals;

class simulated_registries {
 public:
  static constexpr int count = 3;

  explicit simulated_registries(std::uint64_t seed, std::vector<moldau::testing::fake_topic> topics = {})
      : simulator(seed), host(simulator.add_host("host")), world(host.core(0)) {
    simulator.run(host, start(std::move(topics)));
  }
  ~simulated_registries() { simulator.run(host, stop()); }

  rt::task<http::response> ask(int node, http::method verb, std::string target, std::string body = {}) {
    const rt::endpoint to{"host", static_cast<std::uint16_t>(8081 + node)};
    http::outgoing_request request{.verb = verb, .target = std::move(target), .body = std::move(body)};
    co_return must(co_await http::ask(world, to, std::move(request), 60'000));
  }
  rt::task<http::response> add(int node, const std::string& subject, const std::string& text) {
    return ask(node, http::method::post, "/subjects/" + subject + "/versions", schema::definition_json({.text = text}));
  }
  http::response get(int node, std::string target) {
    return simulator.run(host, ask(node, http::method::get, std::move(target)));
  }

  moldau::testing::sim::simulator simulator;
  moldau::testing::sim::host& host;
  rt::world& world;
  std::optional<moldau::testing::fake_broker> brokers;

 private:
  rt::task<void> start(std::vector<moldau::testing::fake_topic> topics) {
    brokers = must(moldau::testing::fake_broker::start({.brokers = 3,
                                                        .topics = std::move(topics),
                                                        .world = moldau::world(world),
                                                        .host = "host",
                                                        .first_port = 9092}));
    const auto connect = [this](rt::endpoint to, peer::connection_options options) {
      return peer::connection::open(world, std::move(to), std::move(options));
    };
    for (int i = 0; i < count; ++i) {
      const rt::endpoint own{"host", static_cast<std::uint16_t>(9092 + i)};
      services_.push_back(std::make_unique<registry::service>(
          world, registry::service::options{.topic = {.replication_factor = 3, .bootstrap = own, .connect = connect}}));
      must(services_.back()->listen({.host = "", .port = static_cast<std::uint16_t>(8081 + i)}));
    }
    co_return;
  }
  rt::task<void> stop() {
    for (const auto& each : services_) co_await each->stop();
    services_.clear();
    brokers.reset();
  }

  std::vector<std::unique_ptr<registry::service>> services_;
};

/// What the writers were told.
struct acknowledgements {
  std::map<std::int64_t, std::string> schemas;
  int finished = 0;
};

std::string numbered_schema(int number) {
  return fmt::format(R"({{"type":"int","n":{}}})", number);
}

/// Half of its schemas are every writer's, half its own. Another node must know each at once.
rt::task<void> write_schemas(simulated_registries& cluster, int node, acknowledgements& told) {
  for (int i = 0; i < 6; ++i) {
    const std::string text = numbered_schema(i % 2 == 0 ? i : 100 * (node + 1) + i);
    http::response response = co_await cluster.add(node, "s", text);
    while (response.status == 500) response = co_await cluster.add(node, "s", text);
    const std::int64_t id = must(values::parse_json(response.body))["id"].integer();
    EXPECT_EQ(told.schemas.emplace(id, text).first->second, text) << "id " << id;
    response = co_await cluster.ask((node + 1) % simulated_registries::count, http::method::get,
                                    fmt::format("/schemas/ids/{}/schema", id));
    if (response.status != 500) EXPECT_EQ(response.body, text);
  }
  ++told.finished;
}

TEST(RegistryService, RacingWritersGetOneIdAndOneVersionForEachSchemaUnderFaults) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    SCOPED_TRACE(seed);
    simulated_registries cluster(seed);
    acknowledgements told;
    cluster.world.post([&] {
      for (int node = 0; node < simulated_registries::count; ++node) rt::spawn(write_schemas(cluster, node, told));
    });
    constexpr std::array kinds = {fault::kind::cut_response, fault::kind::late_request, fault::kind::hang,
                                  fault::kind::delay};
    for (int round = 0; told.finished < simulated_registries::count; ++round) {
      ASSERT_LT(round, 1000);
      const std::size_t before = cluster.brokers->count(moldau::testing::api::produce);
      cluster.simulator.run_until(
          [&] {
            return told.finished == simulated_registries::count ||
                   cluster.brokers->count(moldau::testing::api::produce) > before + 2;
          },
          60s);
      const std::uint64_t choice = cluster.world.random();
      cluster.brokers->inject({.what = kinds[choice % kinds.size()],
                               .of = moldau::testing::api::produce,
                               .by = std::chrono::milliseconds(choice / 16 % 5000)});
      if (choice % 3 == 0)
        must(cluster.brokers->move_leader({"_schemas", partition_id(0)},
                                          cluster.brokers->coordinator(std::to_string(choice))));
    }
    cluster.brokers->clear_faults();
    cluster.simulator.run_for(10s);
    EXPECT_EQ(told.schemas.size(), 12U);
    for (int node = 0; node < simulated_registries::count; ++node) {
      EXPECT_EQ(cluster.get(node, "/subjects/s/versions").body, "[1,2,3,4,5,6,7,8,9,10,11,12]");
      for (const auto& [id, text] : told.schemas)
        EXPECT_EQ(cluster.get(node, fmt::format("/schemas/ids/{}/schema", id)).body, text);
    }
    // Compaction would keep a loser that shares its key with a winner.
    std::set<std::string> keys;
    for (const auto& record : cluster.brokers->records({"_schemas", partition_id(0)})) {
      if (record.key->contains("SCHEMA")) EXPECT_TRUE(keys.insert(*record.key).second) << *record.key;
    }
  }
}

TEST(RegistryService, ServesKnownIdsButDeniesNoneWhileTheTopicIsUnavailable) {
  simulated_registries cluster(1);
  ASSERT_EQ(cluster.simulator.run(cluster.host, cluster.add(0, "s", R"("int")")).status, 200);
  EXPECT_EQ(cluster.get(0, "/schemas/ids/2").status, 404);
  cluster.brokers->inject({.of = moldau::testing::api::produce, .times = 1'000'000, .code = errc::not_enough_replicas});
  EXPECT_THAT(cluster.get(0, "/schemas/ids/2").body, HasSubstr("50002"));
  cluster.brokers->inject(
      {.of = moldau::testing::api::fetch, .times = 1'000'000, .code = errc::not_leader_or_follower});
  EXPECT_EQ(cluster.get(0, "/schemas/ids/1/schema").body, R"("int")");
  EXPECT_THAT(cluster.get(0, "/subjects").body, HasSubstr("can't read the topic _schemas"));
  cluster.brokers->clear_faults();
  EXPECT_EQ(cluster.get(0, "/subjects").body, R"(["s"])");
}

TEST(RegistryService, RefusesATopicThatWouldLoseSchemas) {
  simulated_registries deleting(1, {{.name = "_schemas", .configs = {{"cleanup.policy", "compact,delete"}}}});
  EXPECT_THAT(deleting.get(0, "/subjects").body, HasSubstr("cleanup.policy"));
}

TEST(RegistryService, LeavesOneGapInTheIdsOfACopiedTopic) {
  simulated_registries cluster(
      1, {{.name = "_schemas", .configs = {{"cleanup.policy", "compact"}, {"moldau.origin", "copied_ms=900005"}}}});
  for (int node = 0; node < simulated_registries::count; ++node) {
    const http::response added = cluster.simulator.run(cluster.host, cluster.add(node, "s", numbered_schema(node)));
    EXPECT_EQ(must(values::parse_json(added.body))["id"].integer(), 100'006 + node);
  }
}

TEST(RegistryStore, EachCopyGetsAGapThatLeavesRoomForNewIds) {
  registry::store state;
  must(state.apply(registry::highest_id_record(7, 1)));
  state.set_copied_ms(1);
  EXPECT_EQ(state.highest_reserved_id(), 7);
  state.set_copied_ms(2);
  EXPECT_EQ(state.highest_reserved_id(), 100'009);
  must(state.apply(registry::highest_id_record(INT32_MAX - 10)));
  EXPECT_EQ(state.highest_reserved_id(), INT32_MAX - 5);
}

TEST(RegistryService, ForgetsADeletedTopicButNotItsIds) {
  simulated_registries cluster(1);
  ASSERT_EQ(cluster.simulator.run(cluster.host, cluster.add(0, "s", R"("int")")).status, 200);
  must(cluster.brokers->delete_topic("_schemas"));
  EXPECT_EQ(cluster.get(0, "/subjects").body, "[]");
  EXPECT_THAT(cluster.simulator.run(cluster.host, cluster.add(0, "s", R"("long")")).body, HasSubstr(R"("id":2)"));
}

}  // namespace
}  // namespace moldau::registry_tests
