#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <string>

#include "moldau/streams/application.hpp"
#include "moldau/testing/fake_broker.hpp"
#include "moldau/testing/simulator.hpp"

namespace moldau::streams {
namespace {

using namespace std::chrono_literals;
using moldau::testing::fake_broker;
using moldau::testing::simulated_host;
using moldau::testing::simulator;

constexpr std::int32_t simulated_partitions = 2;

/// A word count on one simulated machine, its brokers on another.
class simulated_count {
 public:
  explicit simulated_count(simulator& in)
      : simulator_(in),
        cluster_(fake_broker::start({.topics = {{.name = "words", .partitions = simulated_partitions},
                                                {.name = "counts", .partitions = simulated_partitions}},
                                     .world = in.add_host("kafka").world(),
                                     .host = "kafka"})
                     .value()),
        machine_(in.add_host("machine")) {
    machine_.start([this](simulated_host& on) -> std::shared_ptr<void> {
      builder flow;
      flow.stream<std::string, std::string>("words").group_by_key().count({.name = "words"}).to_stream().to("counts");
      return std::make_shared<application>(application::start(flow, {.application_id = "app",
                                                                     .bootstrap_servers = cluster_.bootstrap_servers(),
                                                                     .guarantee = guarantee::at_least_once,
                                                                     .commit_interval_ms = 300,
                                                                     .client = {.world = on.world()}})
                                               .value());
    });
  }

  [[nodiscard]] simulated_host& machine() { return machine_; }

  void write(int words) {
    for (int i = 0; i < words; ++i) {
      const auto number = static_cast<std::int32_t>(simulator_.random() % 6);
      const std::string word = "word" + std::to_string(number);
      const topic_partition to("words", partition_id(number % simulated_partitions));
      cluster_.append(to, {.timestamp_ms = 1, .key = word, .value = ""}).value();
      ++written_[word];
    }
  }

  /// Whether the last count of each word is what was written, or more where records came again.
  [[nodiscard]] bool has_all() const {
    std::map<std::string, std::int64_t> found;
    for (std::int32_t i = 0; i < simulated_partitions; ++i) {
      for (const auto& record : cluster_.records({"counts", partition_id(i)})) {
        found[*record.key] = serde<std::int64_t>().read(as_bytes(*record.value)).value();
      }
    }
    return std::ranges::all_of(written_, [&](const auto& each) { return found[each.first] >= each.second; });
  }
  [[nodiscard]] bool comes_to_all() {
    for (int i = 0; i < 300 && !has_all(); ++i) simulator_.run_for(1s);
    return has_all();
  }

 private:
  simulator& simulator_;
  fake_broker cluster_;
  simulated_host& machine_;
  std::map<std::string, std::int64_t> written_;
};

TEST(SimulatedApplication, NoWordIsLostWheneverTheProgramIsKilled) {
  EXPECT_TRUE(simulator::for_each_seed({}, 5, [](simulator& s) {
    simulated_count count(s);
    for (int round = 0; round < 4; ++round) {
      count.write(20);
      s.run_for(std::chrono::milliseconds(s.random() % 2'000));
      count.machine().restart();
    }
    return count.comes_to_all();
  }));
}

/// Twice as long as `delivery.timeout.ms`.
TEST(SimulatedApplication, GoesOnAfterAnOutageLongerThanRecordsWaitForDelivery) {
  EXPECT_TRUE(simulator::for_each_seed({}, 3, [](simulator& s) {
    simulated_count count(s);
    count.write(20);
    if (!count.comes_to_all()) return false;
    count.write(20);
    s.run_for(std::chrono::milliseconds(s.random() % 300));
    s.isolate(count.machine());
    s.run_for(4min);
    s.heal();
    count.write(20);
    return count.comes_to_all();
  }));
}

}  // namespace
}  // namespace moldau::streams
