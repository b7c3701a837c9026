#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <iterator>
#include <map>
#include <set>

#include "moldau/streams_testing/topology_driver.hpp"
#include "testing/sim/seeds.hpp"
#include "tests/streams/sim/pattern_input.hpp"
#include "tests/streams/sim/streams_world.hpp"

/// Three exactly-once instances on three brokers under random faults. A `read_committed` reader must see the results of
/// an undisturbed run, each once.
namespace moldau::streams {
namespace {

using namespace std::chrono_literals;
namespace sim = moldau::testing::sim;

constexpr std::int32_t exact_partitions = 3;
constexpr std::size_t exact_keys = 9;

/// Counts its own punctuations, under the first key that it has seen: state and output without input.
class ticker final : public record_processor<std::string, std::string> {
  void init() override {
    state_ = store<std::string, std::string>("ticks");
    every(1'700ms, time_kind::wall_clock, [this](std::int64_t) {
      const std::optional<std::string> key = state_.get("key");
      if (!key) return;
      const std::string next = std::to_string(std::stoll(state_.get("count").value_or("0")) + 1);
      state_.put("count", next);
      forward(*key, next);
    });
  }
  void on_record(const record<std::string, std::string>& in) override {
    if (!state_.get("key")) state_.put("key", in.key);
  }
  store_view<std::string, std::string> state_;
};

builder exact_topology(const builder_options& options, bool is_optimized) {
  using text = std::string;
  const auto to_text = [](std::int64_t number) { return std::to_string(number); };
  const auto last_digit = [](const text& id) { return id.substr(id.size() - 1); };
  builder flow(options);
  flow.add_store(make_key_value_store("ticks"));
  const auto events = flow.stream<text, text>("events");
  events.to("copied");
  events.process<ticker>({"ticks"}).to("ticked");
  events.group_by_key().count({.name = "counts"}).to_stream().map_values(to_text).to("counted");
  events.group_by(last_digit).count({.name = "digits"}).to_stream().map_values(to_text).to("regrouped");
  events
      .join(
          flow.stream<text, text>("others"), [](const text& left, const text& right) { return left + "+" + right; },
          within(2s).grace(1h))
      .to("joined");
  events.group_by_key()
      .windowed(tumbling(1s).grace(0s))
      .count({.name = "windows"})
      .suppress(until_window_closes())
      .to_stream()
      .map([](const windowed<text>& of, std::int64_t count) {
        return std::pair(fmt::format("{}@{}", of.key, of.start_ms), std::to_string(count));
      })
      .to("finals");
  flow.table<text, text>("profiles", {.name = "profiles"})
      .group_by([](const text& id) { return std::pair(std::to_string(std::stoll(id) % 3), id); })
      .count({.name = "classes"})
      .to_stream()
      .map_values(to_text)
      .to("classes");
  pattern_input::add_to(flow);
  if (is_optimized) flow.optimize();
  return flow;
}

class exact_run {
 public:
  exact_run(sim::simulator& world, const builder_options& options)
      : world_(world),
        cluster_(world, 3),
        is_optimized_(below(2) == 0),
        flow_(exact_topology(options, is_optimized_)),
        undisturbed_(exact_topology({.watermarks = false}, is_optimized_)),
        commit_interval_ms_(std::array{100, 1'000, 3'000}.at(below(3))),
        time_ms_(cluster_.wall_ms()),
        standby_replicas_(std::array{0, 1, 1, 2}.at(below(4))),
        acceptable_lag_(std::array{0, 5, 10'000}.at(below(3))),
        matched_(world, cluster_) {}

  void run() {
    for (const char* topic : {"events", "others", "profiles"}) cluster_.create(topic, exact_partitions);
    for (const char* topic : {"copied", "ticked", "counted", "regrouped", "joined", "finals", "classes"}) {
      cluster_.create(topic, 1);
    }
    if (below(3) == 0) use_old_protocol();
    for (simulated_instance*& each : instances_) start(*(each = &cluster_.add_instance()));
    for (int step = 0; step < 10; ++step) {
      feed(std::chrono::milliseconds(200 + below(3'000)));
      if (below(3) == 0) matched_.change_topics();
      strike();
    }
    settle();
    if (!::testing::Test::HasFailure()) compare();
    if (!::testing::Test::HasFailure()) matched_.compare(guarantee::exactly_once);
    if (!::testing::Test::HasFailure()) check_stores();
  }

 private:
  std::uint64_t below(std::uint64_t bound) { return world_.random().next() % bound; }
  std::string some_key() { return fmt::format("key-{}", below(exact_keys)); }

  void use_old_protocol() {
    const client::feature_change level{"transaction.version", 1, client::feature_change::kind::safe_downgrade};
    ASSERT_TRUE(cluster_.get(cluster_.admin().update_features({level})).at(level.feature));
  }

  void start(simulated_instance& instance) {
    const std::size_t cache_bytes = std::array<std::size_t, 3>{1'000, 6'000, 1'000'000}.at(below(3));
    // A timeout beyond the session lets a dead owner's transaction outlive the takeover.
    instance.start(flow_,
                   cluster_.options({{"processing.guarantee", "exactly_once_v2"},
                                     {"commit.interval.ms", std::to_string(commit_interval_ms_)},
                                     {"transaction.timeout.ms", below(2) == 0 ? "5000" : "20000"},
                                     {"num.standby.replicas", std::to_string(standby_replicas_)},
                                     {"acceptable.recovery.lag", std::to_string(acceptable_lag_)},
                                     {"metadata.max.age.ms", "10000"},
                                     {"topic.segment.ms", "2000"},
                                     {"topic.min.cleanable.dirty.ratio", "0.01"}}),
                   cache_bytes);
  }

  void send(const std::string& topic, const std::string& key, const std::optional<std::string>& value) {
    time_ms_ = std::max(time_ms_, cluster_.wall_ms());
    cluster_.send(topic, {key, value, time_ms_});
    undisturbed_.send_bytes(topic, {.key = key, .value = value, .timestamp_ms = time_ms_});
  }
  std::string next_id() { return std::to_string(next_id_++); }

  void feed(rt::duration time) {
    const rt::duration end = world_.now() + time;
    while (world_.now() < end) {
      for (std::uint64_t i = below(4); i > 0; --i) send("events", some_key(), next_id());
      if (below(2) == 0) send("others", some_key(), next_id());
      if (below(2) == 0) send("profiles", some_key(), below(4) == 0 ? std::nullopt : std::optional(next_id()));
      if (below(2) == 0) matched_.send();
      cluster_.live(std::min<rt::duration>(end - world_.now(), std::chrono::milliseconds(1 + below(800))));
      check_instances();
    }
  }

  void check_instances() {
    for (simulated_instance* each : instances_) {
      each->check_standbys();
      if (each->is(application_state::failed)) throw std::runtime_error("an instance failed: " + each->failure());
    }
  }

  /// Goes on to some point of the instance's next commit, if one comes soon.
  void enter_commit(simulated_instance& instance) {
    send("events", some_key(), next_id());
    world_.run_until(
        [&] {
          return std::ranges::any_of(instance.app().metrics().tasks,
                                     [](const task_metrics& each) { return each.state == task_state::committing; });
        },
        4s);
    world_.run_for(std::chrono::microseconds(below(std::array{2'000, 10'000, 40'000}.at(below(3)))));
  }

  void strike() {
    simulated_instance& victim = *instances_.at(below(instances_.size()));
    const std::chrono::milliseconds beyond_session(7'000 + below(10'000));
    const std::uint64_t fault = below(7);
    if (below(4) > 0) enter_commit(victim);
    victim.host().core().log().warn("fault {}", fault);
    switch (fault) {
      case 0:
      case 1:
        victim.kill();
        if (below(3) == 0) victim.replace_disk();
        feed(fault == 0 ? 100ms : beyond_session);
        start(victim);
        break;
      case 2:
        static_cast<void>(victim.app().close());
        world_.run_until([&] { return victim.has_ended(); }, 30s);
        victim.kill();
        feed(3s);
        start(victim);
        break;
      case 3:
        // A zombie: it goes on in the middle of its commit, after others have taken its tasks.
        victim.host().pause(beyond_session);
        feed(beyond_session + 1s);
        break;
      case 4:
        // The requests that wait in its sockets arrive late.
        world_.net().isolate(victim.host());
        feed(beyond_session);
        world_.net().heal_all();
        break;
      case 5:
        // Its requests are carried out, but it doesn't learn their outcome.
        for (std::size_t i = 0; i < 3; ++i) world_.net().block(cluster_.brokers().at(i).host(), victim.host());
        feed(std::chrono::milliseconds(3'500 + below(5'000)));
        world_.net().heal_all();
        break;
      default:
        sim::host& broker = cluster_.brokers().at(below(3)).host();
        below(2) == 0 ? broker.kill() : broker.crash();
        feed(std::chrono::milliseconds(500 + below(12'000)));
        ASSERT_TRUE(cluster_.brokers().all_ready());
    }
  }

  [[nodiscard]] std::multiset<std::string> results_in(const std::string& topic) {
    std::multiset<std::string> out;
    for (const text_record& each : cluster_.read(topic)) out.insert(each.key + "=" + *each.value);
    return out;
  }

  void take_expected_results() {
    for (const char* topic : {"copied", "counted", "regrouped", "joined", "finals"}) {
      for (const auto& each : undisturbed_.take_bytes(topic)) expected_[topic].insert(*each.key + "=" + *each.value);
      EXPECT_FALSE(expected_[topic].empty()) << topic;
    }
    for (const auto& each : undisturbed_.take_bytes("classes")) expected_classes_[*each.key] = *each.value;
  }

  /// The offsets of repartition topics don't show that: watermarks keep them growing, and records wait in stores.
  bool have_results_arrived() {
    check_instances();
    const auto has_arrived = [&](const auto& each) { return results_in(each.first).size() >= each.second.size(); };
    return std::ranges::all_of(expected_, has_arrived) && cluster_.read_table("classes") == expected_classes_;
  }

  /// The last events close all windows but their own.
  void settle() {
    time_ms_ = cluster_.wall_ms() + 5'000;
    for (std::uint64_t i = 0; i < exact_keys; ++i) send("events", fmt::format("key-{}", i), next_id());
    cluster_.flush();
    std::vector<std::string> topics = matched_.topics();
    topics.insert(topics.end(), {"events", "others", "profiles"});
    for (const std::string& topic : topics) {
      EXPECT_TRUE(cluster_.await([&] {
        check_instances();
        return cluster_.is_committed(topic);
      })) << topic
          << " is never committed";
    }
    take_expected_results();
    // `compare` names what is missing.
    static_cast<void>(cluster_.await([&] { return have_results_arrived(); }));
    // All tasks must be running somewhere, so that every store is complete when the instances close.
    EXPECT_TRUE(cluster_.await([&] { return cluster_.is_settled(standby_replicas_); })) << "the group never settles";
    // A surplus result would come within this time, and the stores are saved.
    cluster_.live(12s);
  }

  void compare() {
    for (const auto& [topic, expected] : expected_) {
      std::vector<std::string> differences;
      std::ranges::set_symmetric_difference(results_in(topic), expected, std::back_inserter(differences));
      EXPECT_EQ(differences, std::vector<std::string>()) << topic;
    }
    EXPECT_EQ(cluster_.read_table("classes"), expected_classes_);
    std::map<std::string, std::int64_t> ticks;
    for (const text_record& each : cluster_.read("ticked")) {
      ASSERT_EQ(std::stoll(*each.value), ++ticks[each.key]) << "the punctuations of " << each.key;
    }
    EXPECT_FALSE(ticks.empty());
  }

  /// Every saved store, also one that a killed instance left, equals its committed changelog up to its checkpoint.
  /// Compaction may have dropped older rows, so a row is compared only if the changelog hasn't changed it since.
  void check_stores() {
    for (simulated_instance* each : instances_) each->kill();
    for (const std::string store : {"counts", "digits", "classes"}) {
      for (std::int32_t partition = 0; partition < exact_partitions; ++partition) {
        std::map<std::string, text_record> logged;
        for (const text_record& each : cluster_.read(fmt::format("app-{}-changelog", store), partition)) {
          logged[each.key] = each;
        }
        int complete_copies = 0;
        for (simulated_instance* instance : instances_) {
          for (auto& [task, folder] : instance->folder().tasks) {
            const auto checkpoint = folder.checkpoints.find(store);
            if (task.partition != partition || checkpoint == folder.checkpoints.end()) continue;
            std::size_t compared = 0;
            folder.stores[store].walk({}, {}, [&](bytes_view key, bytes_view value, std::int64_t) {
              const text_record& last = logged.at(std::string(as_text(key)));
              if (last.offset >= checkpoint->second.position) return true;
              EXPECT_EQ(as_text(value), last.value) << store << " of task " << to_string(task);
              ++compared;
              return true;
            });
            if (compared == logged.size()) ++complete_copies;
          }
        }
        // A standby of an empty changelog has nothing to save.
        EXPECT_GT(complete_copies, logged.empty() ? 0 : standby_replicas_) << store << "-" << partition;
      }
    }
  }

  sim::simulator& world_;
  streams_world cluster_;
  bool is_optimized_;
  builder flow_;
  streams_testing::topology_driver undisturbed_;
  int commit_interval_ms_;
  std::int64_t time_ms_;
  int standby_replicas_;
  int acceptable_lag_;
  pattern_input matched_;
  std::array<simulated_instance*, 3> instances_{};
  std::uint64_t next_id_ = 0;
  std::map<std::string, std::multiset<std::string>> expected_;
  std::map<std::string, std::string> expected_classes_;
};

bool run_with_faults(const builder_options& options, std::uint64_t seeds) {
  return sim::for_each_seed({.count = seeds,
                             .settings = [](std::uint64_t) { return sim::calm(); },
                             .failed = [] { return ::testing::Test::HasFailure(); }},
                            [&](sim::simulator& world) { exact_run(world, options).run(); });
}

TEST(ExactlyOnceUnderFaults, ReadersSeeEachResultOfAnUndisturbedRunOnce) {
  EXPECT_TRUE(run_with_faults({}, 2));
}

TEST(ExactlyOnceUnderFaults, ReadersSeeEachResultOnceWithoutWatermarks) {
  EXPECT_TRUE(run_with_faults({.watermarks = false}, 2));
}

}  // namespace
}  // namespace moldau::streams
