// Quotas on request time, on partitions and on connections, and connections that never log in.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "core/wire/protocol/alter_client_quotas_request.hpp"
#include "core/wire/protocol/alter_client_quotas_response.hpp"
#include "core/wire/protocol/create_partitions_request.hpp"
#include "core/wire/protocol/create_partitions_response.hpp"
#include "core/wire/protocol/delete_topics_request.hpp"
#include "core/wire/protocol/delete_topics_response.hpp"
#include "core/wire/protocol/fetch_request.hpp"
#include "core/wire/protocol/fetch_response.hpp"
#include "core/wire/protocol/find_coordinator_request.hpp"
#include "core/wire/protocol/find_coordinator_response.hpp"
#include "core/wire/protocol/metadata_request.hpp"
#include "core/wire/protocol/metadata_response.hpp"
#include "core/wire/protocol/offset_delete_request.hpp"
#include "core/wire/protocol/offset_delete_response.hpp"
#include "core/wire/protocol/sasl_authenticate_request.hpp"
#include "core/wire/protocol/sasl_authenticate_response.hpp"
#include "core/wire/protocol/sasl_handshake_request.hpp"
#include "core/wire/protocol/sasl_handshake_response.hpp"
#include "server/broker/tests/broker_fixture.hpp"
#include "server/broker/tests/quorum_cluster.hpp"
#include "testing/certificates/certificates.hpp"

namespace moldau::broker {
namespace {
namespace quota_tests {

using namespace std::chrono_literals;
using namespace wire::protocol;
using testing::quorum_cluster;
using testing::test_client;
namespace sim = moldau::testing::sim;

/// 100 ns a second: every request overdraws it.
constexpr double tiny_percentage = 0.00001;

/// A negative value removes the quota.
alter_client_quotas_request quota_change(std::string_view type, std::optional<std::string_view> name,
                                         std::string_view key, double value) {
  alter_client_quotas_request out;
  out.entries.push_back({.entity = {{.entity_type = type, .entity_name = name}},
                         .ops = {{.key = key, .value = value, .remove = value < 0}}});
  return out;
}

create_topics_request creation_of(std::string_view name, std::int32_t partitions, std::int16_t factor = 1) {
  create_topics_request out;
  out.timeout_ms = 10'000;
  out.topics.push_back({.name = name, .num_partitions = partitions, .replication_factor = factor});
  return out;
}

/// The value of a series, or -1.
double series_value(node& of, std::string_view series) {
  const std::string text = of.registry().text();
  const std::size_t found = text.find(fmt::format("\n{} ", series));
  return found == std::string::npos ? -1 : std::stod(text.substr(found + series.size() + 2));
}

double throttled_count(node& of, std::string_view quota) {
  return series_value(of, fmt::format("moldau_quota_throttled_total{{quota=\"{}\"}}", quota));
}

class QuotasTest : public testing::broker_fixture {
 protected:
  explicit QuotasTest(sim::options options = sim::calm()) : broker_fixture(options) {}

  errc set_quota(std::string_view type, std::optional<std::string_view> name, std::string_view key, double value) {
    return ask<alter_client_quotas_response>(quota_change(type, name, key, value), 1).message.entries.at(0).error_code;
  }
  test_client& dial(sim::host& from, std::uint16_t port = 9092) {
    return clients_.emplace_back(world_.run(from, test_client::connect(from.core(), {"broker", port})).value());
  }
  bool is_served(sim::host& from) {
    return world_.run(from, dial(from).call<metadata_response>(metadata_request{}, 12)).has_value();
  }

  std::deque<test_client> clients_;
};

TEST_F(QuotasTest, ValuesAndEntitiesAreChecked) {
  start();
  EXPECT_EQ(set_quota("user", "ann", "request_percentage", 12.5), errc::none);
  EXPECT_EQ(set_quota("client-id", std::nullopt, "controller_mutation_rate", 0.5), errc::none);
  for (const char* address : {"10.0.0.7", "2001:db8::7"}) {
    EXPECT_EQ(set_quota("ip", address, "connection_creation_rate", 5), errc::none) << address;
  }
  for (const double value : {0.0, std::nan(""), HUGE_VAL}) {
    EXPECT_EQ(set_quota("user", "ann", "request_percentage", value), errc::invalid_request) << value;
  }
  for (const char* address : {"db.example", "10.0.0.0/8", "10.0.0", "[::1]", "::ffff:10.0.0.7"}) {
    EXPECT_EQ(set_quota("ip", address, "connection_creation_rate", 5), errc::invalid_request) << address;
  }
  EXPECT_EQ(set_quota("ip", "10.0.0.7", "connection_creation_rate", 1.5), errc::invalid_request);
  EXPECT_EQ(set_quota("ip", "10.0.0.7", "producer_byte_rate", 5), errc::invalid_request);
  EXPECT_EQ(set_quota("user", "ann", "connection_creation_rate", 5), errc::invalid_request);
  EXPECT_EQ(node_->view().image->client_quotas->size(), 4U);
  EXPECT_FALSE(world_.logs().contains("broker", "doesn't enforce"));
}

TEST_F(QuotasTest, ResponsesTellThePauseForRequestTime) {
  start();
  ASSERT_EQ(create_topic("orders"), errc::none);
  ASSERT_EQ(set_quota("client-id", "test", "request_percentage", tiny_percentage), errc::none);
  for (const std::int16_t version : std::initializer_list<std::int16_t>{2, 3, 12}) {
    metadata_request all;
    all.topics.reset();
    const auto got = ask<metadata_response>(all, version);
    EXPECT_EQ(got.message.throttle_time_ms, version >= 3 ? 1000 : 0) << "at most one window";
    EXPECT_EQ(got.message.topics.at(0).name, "orders") << version;
  }
  const auto deleted = ask<offset_delete_response>(offset_delete_request{.group_id = "g"}, 0);
  EXPECT_EQ(deleted.message.throttle_time_ms, 1000);
  EXPECT_NE(deleted.message.error_code, errc::none);
  EXPECT_EQ(ask<create_topics_response>(creation_of("forwarded", 1), 7).message.throttle_time_ms, 1000);
  const shared_bytes batch = testing::batch_of({"a"}, client_.wall_ms());
  EXPECT_EQ(ask<produce_response>(produce_request("orders", batch), 9).message.throttle_time_ms, 1000);
  fetch_request read;
  read.topics.push_back({.topic = "orders", .partitions = {{.partition_max_bytes = 1 << 20}}});
  const auto fetched = ask<fetch_response>(read, 12);
  EXPECT_EQ(fetched.message.throttle_time_ms, 1000);
  EXPECT_EQ(fetched.message.responses.at(0).partitions.at(0).records.bytes().size(), batch.size());
  EXPECT_EQ(throttled_count(*node_, "request_percentage"), 7);
  EXPECT_TRUE(world_.logs().contains("broker", R"(the client id "test" is above its request_percentage)"));
}

TEST_F(QuotasTest, ALongPollIsNotChargedForItsWait) {
  start();
  ASSERT_EQ(create_topic("orders"), errc::none);
  ASSERT_EQ(set_quota("user", std::nullopt, "request_percentage", 1), errc::none);
  fetch_request poll;
  poll.max_wait_ms = 5'000;
  poll.min_bytes = 1;
  poll.topics.push_back({.topic = "orders", .partitions = {{.partition_max_bytes = 1 << 20}}});
  const rt::duration begun = world_.now();
  for (int i = 0; i < 3; ++i) EXPECT_EQ(ask<fetch_response>(poll, 12).message.throttle_time_ms, 0);
  EXPECT_GE(world_.now() - begun, 15s);
}

/// Code takes time, so that many requests keep the broker's cores busy.
class BusyCoresTest : public QuotasTest {
 protected:
  static sim::options slow_cores() {
    sim::options out = sim::calm();
    out.event_cost_max = 400us;
    return out;
  }
  BusyCoresTest() : QuotasTest(slow_cores()) {}

  rt::task<void> flood(test_client& over) {
    // `frame_of` names every client "test".
    shared_bytes frame = test_client::frame_of(metadata_request{}, 12, 1);
    constexpr std::size_t client_id_at = 14;
    std::ranges::copy(as_bytes("loud"), frame.writable().begin() + client_id_at);
    while (!is_over_) {
      if (!co_await over.exchange(frame)) break;
      ++loud_requests_;
    }
  }
  rt::duration mean_latency(test_client& of) {
    constexpr int count = 10;
    const rt::duration begun = world_.now();
    for (int i = 0; i < count; ++i) EXPECT_TRUE(on_client(of.call<metadata_response>(metadata_request{}, 12)));
    return (world_.now() - begun) / count;
  }

  std::size_t loud_requests_ = 0;
  bool is_over_ = false;
};

TEST_F(BusyCoresTest, ANoisyClientNoLongerSlowsAnother) {
  start();
  test_client& quiet = dial(client_);
  const rt::duration alone = mean_latency(quiet);
  constexpr unsigned loud_cores = 16;
  sim::host& loud = world_.add_host("loud", loud_cores);
  for (unsigned i = 0; i < 64; ++i) {
    const unsigned core = i % loud_cores;
    test_client& one =
        clients_.emplace_back(world_.run(loud, test_client::connect(loud.core(core), {"broker", 9092}), core).value());
    loud.core(core).post([this, &one] { rt::spawn(flood(one)); });
  }
  const rt::duration beside_noise = mean_latency(quiet);
  EXPECT_GT(beside_noise, 4 * alone) << "the noise must matter, or this test shows nothing";

  ASSERT_EQ(set_quota("client-id", "loud", "request_percentage", 0.01), errc::none);
  world_.run_for(3s);
  loud_requests_ = 0;
  rt::duration with_quota{};
  constexpr int rounds = 10;
  for (int i = 0; i < rounds; ++i) {
    with_quota += mean_latency(quiet) / rounds;
    world_.run_for(130ms);
  }
  EXPECT_LT(with_quota, alone * 3 / 2) << alone.count() << " ns alone, " << beside_noise.count() << " ns with noise";
  EXPECT_GT(loud_requests_, 0U) << "the noisy client is slowed, not stopped";
  // The floods end before their connections are destroyed.
  is_over_ = true;
  world_.run_for(2s);
}

/// Readings of the clock take time, so the measured part of a request's cost isn't zero.
class SlowClockTest : public QuotasTest {
 protected:
  static sim::options slow_clock() {
    sim::options out = sim::calm();
    out.clock_reading_cost_max = 10ms;
    return out;
  }
  SlowClockTest() : QuotasTest(slow_clock()) {}
};

TEST_F(SlowClockTest, TheMeasuredTimeIsChargedBesideTheFlatCharge) {
  start();
  ASSERT_EQ(create_topic("orders"), errc::none);
  // The burst is 2.1 ms, which the flat charges of 100 requests don't reach.
  ASSERT_EQ(set_quota("client-id", "test", "request_percentage", 0.021), errc::none);
  for (int i = 0; i < 100; ++i) ASSERT_EQ(produce_values("orders", {"a"}).error, errc::none);
  EXPECT_GT(throttled_count(*node_, "request_percentage"), 0);
}

TEST_F(QuotasTest, StrictRequestsAreRefusedWhileTheMutationQuotaIsOverdrawn) {
  start();
  ASSERT_EQ(set_quota("user", "ANONYMOUS", "controller_mutation_rate", 1), errc::none);
  create_topics_request trial = creation_of("trial", 100);
  trial.validate_only = true;
  EXPECT_EQ(ask<create_topics_response>(trial, 7).message.topics.at(0).error_code, errc::none);
  // The burst is 11 partitions, and a topic that overdraws it still passes.
  create_topics_request two = creation_of("first", 16);
  two.topics.push_back({.name = "second", .num_partitions = 1, .replication_factor = 1});
  const auto made = ask<create_topics_response>(two, 7);
  EXPECT_EQ(made.message.topics.at(0).error_code, errc::none);
  EXPECT_EQ(made.message.topics.at(1).error_code, errc::throttling_quota_exceeded);
  EXPECT_TRUE(made.message.topics.at(1).error_message->contains("controller_mutation_rate"));
  EXPECT_NEAR(made.message.throttle_time_ms, 5'000, 10);
  EXPECT_EQ(create_topic("first"), errc::topic_already_exists);

  create_partitions_request growth;
  growth.topics.push_back({.name = "first", .count = 17, .assignments = std::nullopt});
  EXPECT_EQ(ask<create_partitions_response>(growth, 3).message.results.at(0).error_code,
            errc::throttling_quota_exceeded);
  const delete_topics_request deletion{.topic_names = {"first"}};
  EXPECT_EQ(ask<delete_topics_response>(deletion, 5).message.responses.at(0).error_code,
            errc::throttling_quota_exceeded);
  metadata_request automatic;
  automatic.topics->push_back({.name = "automatic"});
  EXPECT_EQ(ask<metadata_response>(automatic, 12).message.topics.at(0).error_code, errc::unknown_topic_or_partition);
  EXPECT_EQ(create_topic("_schemas"), errc::none) << "the cluster's own topics are exempt";

  world_.run_for(5s);
  EXPECT_EQ(ask<delete_topics_response>(deletion, 5).message.responses.at(0).error_code, errc::none);
  EXPECT_EQ(create_topic("second"), errc::throttling_quota_exceeded) << "the deletion counts its partitions";
}

TEST_F(QuotasTest, OlderRequestsPassTheMutationQuotaAndPauseTheirConnection) {
  start();
  ASSERT_EQ(set_quota("client-id", "test", "controller_mutation_rate", 1), errc::none);
  ASSERT_EQ(create_topic("first", 12), errc::none);
  test_client& old = dial(client_);
  const auto made = on_client(old.call<create_topics_response>(creation_of("second", 4), 5)).value();
  EXPECT_EQ(made.message.topics.at(0).error_code, errc::none);
  EXPECT_NEAR(made.message.throttle_time_ms, 5'000, 300);
  const rt::duration begun = world_.now();
  ASSERT_TRUE(on_client(old.call<metadata_response>(metadata_request{}, 12)));
  EXPECT_GT(world_.now() - begun, 4'500ms);
}

TEST_F(QuotasTest, AnAddressAboveItsConnectionRateIsDelayedAndClosed) {
  start();
  sim::host& storm = world_.add_host("storm");
  ASSERT_EQ(set_quota("ip", std::nullopt, "connection_creation_rate", 1), errc::none);
  for (int i = 0; i < 11; ++i) ASSERT_TRUE(is_served(storm)) << "within the burst: " << i;
  const rt::duration begun = world_.now();
  test_client& refused = dial(storm);
  EXPECT_TRUE(is_served(client_)) << "each address has its own quota";
  EXPECT_LT(world_.now() - begun, 100ms) << "and waits behind nobody";
  EXPECT_FALSE(world_.run(storm, refused.call<metadata_response>(metadata_request{}, 12)));
  EXPECT_GT(world_.now() - begun, 800ms);
  EXPECT_EQ(throttled_count(*node_, "connection_creation_rate"), 1);
  EXPECT_TRUE(is_served(storm)) << "the refused connection wasn't charged";
  // The simulator numbers its hosts in the order of their creation.
  ASSERT_EQ(set_quota("ip", "10.0.0.3", "connection_creation_rate", 1'000), errc::none);
  for (int i = 0; i < 30; ++i) ASSERT_TRUE(is_served(storm)) << "its own quota overrides the default";
}

TEST_F(QuotasTest, ANodeStopsWhileItHoldsThrottledConnections) {
  start();
  ASSERT_EQ(set_quota("ip", std::nullopt, "connection_creation_rate", 1), errc::none);
  for (int i = 0; i < 200; ++i) dial(client_);
  stop();
}

TEST(ClusterQuotas, ReplicationAndTheQuorumAreNeverThrottled) {
  quorum_cluster cluster(fmt::format("{}offsets.topic.num.partitions=2\n", quorum_cluster::three_voters));
  ASSERT_TRUE(cluster.start());
  ASSERT_EQ(cluster.ask<create_topics_response>(1, creation_of("orders", 1, 3), 7)->message.topics.at(0).error_code,
            errc::none);
  alter_client_quotas_request quotas = quota_change("user", std::nullopt, "request_percentage", tiny_percentage);
  quotas.entries[0].ops.push_back({.key = "controller_mutation_rate", .value = 0.001});
  quotas.entries.push_back(quota_change("ip", std::nullopt, "connection_creation_rate", 1).entries[0]);
  ASSERT_TRUE(cluster.ask<alter_client_quotas_response>(1, quotas, 1));
  ASSERT_TRUE(cluster.await([&] {
    return std::ranges::all_of(std::array{1, 2, 3},
                               [&](int id) { return cluster.at(id).running->view().quotas != nullptr; });
  }));
  const auto placed = [&](int at) {
    return cluster.at(at).running->view().image->find_partition("orders", partition_id(0));
  };
  const int leader = placed(1)->leader.value();
  const int follower = leader % 3 + 1;
  cluster.kill(follower);
  ASSERT_TRUE(cluster.await([&] { return placed(leader)->isr.size() == 2; }));
  cluster.launch(follower);
  ASSERT_TRUE(cluster.await([&] { return placed(leader)->isr.size() == 3; }));
  // A client on the follower's host can't use up a quota that the follower needs.
  sim::host& shared = *cluster.at(follower).machine;
  for (int i = 0; i < 30; ++i) {
    ASSERT_TRUE(cluster.world.run(shared, test_client::connect(shared.core(), {fmt::format("node{}", leader), 9092})));
  }
  constexpr int produces = 5;
  for (int i = 0; i < produces; ++i) {
    const shared_bytes batch = testing::batch_of({"a"}, shared.wall_ms());
    const rt::duration begun = cluster.world.now();
    const auto got =
        cluster.ask<produce_response>(leader, testing::broker_fixture::produce_request("orders", batch), 9);
    EXPECT_EQ(testing::broker_fixture::outcome_of(got.value().message).error, errc::none);
    EXPECT_LT(cluster.world.now() - begun, 200ms);
  }
  for (const int id : {1, 2, 3}) {
    EXPECT_EQ(throttled_count(*cluster.at(id).running, "request_percentage"), id == leader ? produces : 0) << id;
    EXPECT_EQ(throttled_count(*cluster.at(id).running, "connection_creation_rate"), 0) << id;
  }
  const find_coordinator_request group{.coordinator_keys = {"g"}};
  EXPECT_TRUE(cluster.ask<find_coordinator_response>(follower, group, 4));
  EXPECT_TRUE(cluster.await([&] { return cluster.knows_topic(follower, "__consumer_offsets"); }));
}

TEST(ClusterQuotas, ABrokerPausesAClientThatTheControllerHasThrottled) {
  quorum_cluster cluster("controller.quorum.voters=1@node1:9093\n");
  cluster.launch(1);
  cluster.launch(4, quorum_cluster::broker_only(4));
  ASSERT_TRUE(cluster.serve({1, 4}));
  ASSERT_TRUE(cluster.ask<alter_client_quotas_response>(
      4, quota_change("client-id", "test", "controller_mutation_rate", 1), 1));
  ASSERT_TRUE(cluster.await([&] { return cluster.at(4).running->view().quotas != nullptr; }));
  sim::host& from = cluster.world.host_named("client");
  test_client old = cluster.world.run(from, test_client::connect(from.core(), {"node4", 9092})).value();
  const auto made = cluster.world.run(from, old.call<create_topics_response>(creation_of("wide", 16), 5)).value();
  EXPECT_NEAR(made.message.throttle_time_ms, 5'000, 10);
  EXPECT_EQ(cluster.create_topic(1, "another"), errc::throttling_quota_exceeded) << "the quota is the cluster's";
  const rt::duration begun = cluster.world.now();
  ASSERT_TRUE(cluster.world.run(from, old.call<metadata_response>(metadata_request{}, 12)));
  EXPECT_GT(cluster.world.now() - begun, 4'500ms);
}

/// The listener OUT, on port 9094, needs a login.
class PendingLoginsTest : public QuotasTest {
 protected:
  void start_with(std::string_view security_protocol, std::string_view more) {
    start(
        fmt::format("listeners=PLAINTEXT://:9092,CONTROLLER://:9093,OUT://:9094\n"
                    "advertised.listeners=PLAINTEXT://broker:9092,CONTROLLER://broker:9093,OUT://broker:9094\n"
                    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OUT:{}\n"
                    "sasl.enabled.mechanisms=PLAIN\nlistener.name.out.plain.sasl.jaas.config="
                    "org.apache.kafka.common.security.plain.PlainLoginModule required user_ann=\"secret\";\n{}",
                    security_protocol, more));
  }
  test_client& log_in() {
    using namespace std::string_view_literals;
    test_client& out = dial(client_, 9094);
    EXPECT_TRUE(on_client(out.call<sasl_handshake_response>(sasl_handshake_request{.mechanism = "PLAIN"}, 1)));
    const sasl_authenticate_request password{.auth_bytes = as_bytes("\0ann\0secret"sv)};
    EXPECT_EQ(on_client(out.call<sasl_authenticate_response>(password, 2)).value().message.error_code, errc::none);
    return out;
  }
  void squat(int count) {
    for (int i = 0; i < count; ++i) dial(client_, 9094);
  }
  double evicted() { return series_value(*node_, "moldau_connections_evicted_total"); }
};

TEST_F(PendingLoginsTest, CannotFillTheBroker) {
  start_with("SASL_PLAINTEXT", "max.connections=10\n");
  test_client& earlier = log_in();
  squat(9);
  const rt::duration begun = world_.now();
  log_in();
  EXPECT_GT(world_.now() - begun, 1s) << "a slow login gets its grace period";
  EXPECT_LT(world_.now() - begun, 3s);
  EXPECT_EQ(evicted(), 1);
  EXPECT_TRUE(on_client(earlier.call<metadata_response>(metadata_request{}, 12)));
  EXPECT_TRUE(world_.logs().contains("broker", "closing connections on OUT that haven't logged in"));
}

TEST_F(PendingLoginsTest, CannotFillATlsListener) {
  const auto own = moldau::testing::issue(moldau::testing::make_authority(), {.subject = {{"CN", "broker"}}});
  broker_.disk().put("/key.pem", as_bytes(own.key + own.certificate));
  start_with("SSL", "listener.name.out.max.connections=5\nssl.keystore.type=PEM\nssl.keystore.location=/key.pem\n");
  squat(20);
  world_.run_for(7s);
  EXPECT_EQ(evicted(), 15) << "every waiting connection got a place";
}

TEST_F(PendingLoginsTest, AreLimitedWithoutAnyProperty) {
  start_with("SASL_PLAINTEXT", "");
  constexpr int limit = 1'024;
  squat(limit + 20);
  log_in();
  EXPECT_EQ(evicted(), 21);
  EXPECT_EQ(node_->shard_of(0).connections() + node_->shard_of(1).connections(), std::size_t{limit});
}

TEST_F(PendingLoginsTest, ClientsThatHaveLoggedInKeepTheirPlaces) {
  start_with("SASL_PLAINTEXT", "max.connections=2\n");
  log_in();
  log_in();
  squat(1);
  world_.run_for(10s);
  EXPECT_EQ(evicted(), 0);
  EXPECT_TRUE(is_served(client_)) << "a separate listener between brokers is exempt from max.connections";
}

}  // namespace quota_tests
}  // namespace
}  // namespace moldau::broker
