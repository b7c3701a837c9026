#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <set>

#include "moldau/streams_testing/topology_driver.hpp"
#include "testing/sim/seeds.hpp"
#include "tests/streams/sim/pattern_input.hpp"
#include "tests/streams/sim/streams_world.hpp"

/// Three instances on three brokers under random faults. Their results are compared with those of an undisturbed run
/// of the same topology on the same input, by the rules of at-least-once.
namespace moldau::streams {
namespace {

using namespace std::chrono_literals;
namespace sim = moldau::testing::sim;

constexpr std::int32_t fault_partitions = 3;
constexpr std::size_t fault_keys = 9;

/// Hands each value on once. If its store ever ran ahead of its results, one would be lost for good.
class first_sightings final : public record_processor<std::string, std::string> {
  void init() override { seen_ = store<std::string, std::string>("seen"); }
  void on_record(const record<std::string, std::string>& in) override {
    if (seen_.get(in.value)) return;
    seen_.put(in.value, "");
    forward(in.key, in.value);
  }
  store_view<std::string, std::string> seen_;
};

builder fault_topology(bool is_optimized) {
  using text = std::string;
  const auto to_text = [](std::int64_t number) { return std::to_string(number); };
  builder flow({.watermarks = false});
  flow.add_store(make_key_value_store("seen"));
  const auto events = flow.stream<text, text>("events");
  events.to("copied");
  events.process<first_sightings>({"seen"}).to("unique");
  events.group_by_key().count({.name = "counts"}).to_stream().map_values(to_text).to("counted");
  events.group_by([](const text& id) { return id.substr(id.size() - 1); })
      .count({.name = "digits"})
      .to_stream()
      .map_values(to_text)
      .to("regrouped");
  events.group_by_key()
      .windowed(tumbling(1s).grace(0s))
      .count({.name = "windows"})
      .suppress(until_window_closes())
      .to_stream()
      .map([](const windowed<text>& of, std::int64_t count) {
        return std::pair(fmt::format("{}@{}", of.key, of.start_ms), std::to_string(count));
      })
      .to("finals");
  flow.stream<text, text>("queries")
      .left_join(flow.table<text, text>("profiles", {.name = "profiles"}),
                 [](const text&, const text* row) { return row != nullptr ? *row : "none"; })
      .to("answers");
  pattern_input::add_to(flow);
  if (is_optimized) flow.optimize();
  return flow;
}

class fault_run {
 public:
  explicit fault_run(sim::simulator& world)
      : world_(world),
        cluster_(world, 3),
        is_optimized_(below(2) == 0),
        flow_(fault_topology(is_optimized_)),
        undisturbed_(fault_topology(is_optimized_)),
        commit_interval_ms_(std::array{100, 1'000, 5'000}.at(below(3))),
        time_ms_(cluster_.wall_ms()),
        standby_replicas_(std::array{0, 1, 1, 2}.at(below(4))),
        acceptable_lag_(std::array{0, 5, 10'000}.at(below(3))),
        matched_(world, cluster_) {}

  void run() {
    for (const char* topic : {"events", "queries"}) cluster_.create(topic, fault_partitions);
    for (const char* topic : {"unique", "counted", "regrouped", "finals", "answers"}) cluster_.create(topic, 1);
    cluster_.create("profiles", fault_partitions);
    for (simulated_instance*& each : instances_) start(*(each = &cluster_.add_instance()));
    const std::uint64_t late_step = below(4);
    for (std::uint64_t step = 0; step < 10; ++step) {
      if (step == late_step) cluster_.create("copied", 1);
      feed(std::chrono::milliseconds(200 + below(3'000)));
      if (below(3) == 0) matched_.change_topics();
      strike();
    }
    settle();
    if (!::testing::Test::HasFailure()) compare();
    if (!::testing::Test::HasFailure()) matched_.compare(guarantee::at_least_once);
    if (!::testing::Test::HasFailure()) check_stores();
  }

 private:
  std::uint64_t below(std::uint64_t bound) { return world_.random().next() % bound; }
  static std::string key(std::uint64_t number) { return fmt::format("key-{}", number); }

  void start(simulated_instance& instance) {
    // With the small budgets, rows are evicted all the time and commits come early.
    const std::size_t cache_bytes = std::array<std::size_t, 3>{1'000, 6'000, 1'000'000}.at(below(3));
    instance.start(flow_,
                   cluster_.options({{"commit.interval.ms", std::to_string(commit_interval_ms_)},
                                     {"num.standby.replicas", std::to_string(standby_replicas_)},
                                     {"acceptable.recovery.lag", std::to_string(acceptable_lag_)},
                                     {"metadata.max.age.ms", "10000"},
                                     {"topic.segment.ms", "2000"},
                                     {"topic.delete.retention.ms", "8000"},
                                     {"topic.min.cleanable.dirty.ratio", "0.01"}}),
                   cache_bytes);
  }

  void send(const std::string& topic, const std::string& to_key, const std::optional<std::string>& value) {
    time_ms_ = std::max(time_ms_, cluster_.wall_ms());
    cluster_.send(topic, {to_key, value, time_ms_});
    undisturbed_.send_bytes(topic, {.key = to_key, .value = value, .timestamp_ms = time_ms_});
  }
  void send_event(std::uint64_t number) { send("events", key(number), std::to_string(next_id_++)); }
  void send_profile(std::uint64_t number) {
    send("profiles", key(number), below(3) == 0 ? std::nullopt : std::optional(std::to_string(next_id_++)));
  }

  /// Writes input for that long.
  void feed(rt::duration time) {
    const rt::duration end = world_.now() + time;
    while (world_.now() < end) {
      for (std::uint64_t i = below(4); i > 0; --i) send_event(below(fault_keys));
      if (below(2) == 0) send_profile(below(fault_keys));
      if (below(2) == 0) matched_.send();
      cluster_.live(std::min<rt::duration>(end - world_.now(), std::chrono::milliseconds(1 + below(800))));
      supervise();
    }
  }

  /// Only the refusals that the test has caused may stop an instance. It is started again, as by an init system.
  void supervise() {
    for (simulated_instance* each : instances_) {
      each->check_standbys();
      if (!each->is(application_state::failed)) continue;
      const std::string why = each->failure();
      if (!has_refused_ || !why.contains("no record for unique"))
        throw std::runtime_error("an instance failed: " + why);
      start(*each);
    }
  }

  static bool is_committing(simulated_instance& instance) {
    const application_metrics now = instance.app().metrics();
    return std::ranges::any_of(now.tasks,
                               [](const task_metrics& each) { return each.state == task_state::committing; });
  }

  void strike() {
    simulated_instance& victim = *instances_.at(below(instances_.size()));
    const std::chrono::milliseconds beyond_session(7'000 + below(10'000));
    const std::uint64_t fault = below(9);
    victim.host().core().log().warn("fault {}", fault);
    switch (fault) {
      case 0:
        start(victim);
        break;
      case 1:
        // In the middle of a commit, if one comes soon.
        world_.run_until([&] { return is_committing(victim); }, 1s);
        world_.run_for(std::chrono::microseconds(below(30'000)));
        victim.kill();
        if (below(2) == 0) victim.replace_disk();
        feed(below(2) == 0 ? 100ms : beyond_session);
        start(victim);
        break;
      case 2:
        static_cast<void>(victim.app().close());
        world_.run_until([&] { return victim.has_ended(); }, 30s);
        victim.kill();
        feed(beyond_session);
        start(victim);
        break;
      case 3:
        // Only transactions can fence a changelog write that is under way already.
        if (!world_.run_until([&] { return !is_committing(victim); }, 30s)) break;
        victim.host().pause(beyond_session);
        feed(beyond_session + 1s);
        break;
      case 4:
        world_.net().isolate(victim.host());
        feed(beyond_session);
        // The same holds for requests that wait in its sockets.
        for (std::size_t i = 0; i < 3; ++i) world_.net().cut(victim.host(), cluster_.brokers().at(i).host());
        world_.net().heal_all();
        break;
      case 5:
        has_refused_ = true;
        cluster_.configure("unique", "max.message.bytes", "20");
        feed(2s);
        cluster_.configure("unique", "max.message.bytes", "1000000");
        break;
      case 6:
        trim_profiles();
        break;
      default:
        fail_broker();
    }
  }

  void fail_broker() {
    sim::host& broker = cluster_.brokers().at(below(3)).host();
    below(2) == 0 ? broker.kill() : broker.crash();
    feed(std::chrono::milliseconds(500 + below(12'000)));
    ASSERT_TRUE(cluster_.brokers().all_ready());
  }

  /// Writes every row anew, so that the beginning of its changelog can be deleted without loss.
  void trim_profiles() {
    const std::string changelog = is_optimized_ ? "profiles" : "app-profiles-changelog";
    const auto is_done = [&] {
      supervise();
      return cluster_.is_committed("profiles");
    };
    cluster_.flush();
    // Nothing is committed while a late topic holds the results back.
    if (!cluster_.await(is_done, 20s) || cluster_.committed("profiles") == 0) return;
    const auto ends = cluster_.ends(changelog);
    for (std::uint64_t i = 0; i < fault_keys; ++i) send_profile(i);
    cluster_.flush();
    if (!cluster_.await(is_done, 20s)) return;
    if (!is_optimized_) cluster_.configure(changelog, "cleanup.policy", "compact,delete");
    cluster_.get(cluster_.admin().delete_records(ends));
  }

  void await_commit(const std::string& topic) {
    cluster_.flush();
    EXPECT_TRUE(cluster_.await([&] {
      supervise();
      return cluster_.is_committed(topic);
    })) << topic
        << " is never committed";
  }

  /// Ends with records that show the state: each count once more, each row once. They also close all windows but the
  /// last.
  void settle() {
    await_commit("events");
    await_commit("profiles");
    await_commit("app-digits-repartition");
    time_ms_ = cluster_.wall_ms() + 5'000;
    for (std::uint64_t i = 0; i < 2 * fault_keys; ++i) send_event(i % fault_keys);
    for (std::uint64_t i = 0; i < fault_keys; ++i) send("queries", key(i), "?");
    for (const char* topic : {"events", "queries", "app-digits-repartition"}) await_commit(topic);
    for (const std::string& topic : matched_.topics()) await_commit(topic);
    EXPECT_TRUE(cluster_.await([&] {
      supervise();
      return cluster_.is_settled(standby_replicas_);
    })) << "the group never settles";
  }

  void compare() {
    for (const char* topic : {"copied", "unique"}) {
      std::set<std::string> expected;
      std::set<std::string> found;
      for (const auto& each : undisturbed_.take_bytes(topic)) expected.insert(*each.key + "=" + *each.value);
      for (const text_record& each : cluster_.read(topic)) found.insert(each.key + "=" + *each.value);
      EXPECT_EQ(found, expected) << topic;
    }
    for (const char* topic : {"counted", "regrouped", "finals"}) {
      std::map<std::string, std::int64_t> expected;
      for (const auto& each : undisturbed_.take_bytes(topic)) expected[*each.key] = std::stoll(*each.value);
      const std::map<std::string, std::string> found = cluster_.read_table(topic);
      EXPECT_EQ(found.size(), expected.size()) << topic;
      for (const auto& [of, count] : expected) {
        EXPECT_GE(found.contains(of) ? std::stoll(found.at(of)) : 0, count) << of << " in " << topic;
      }
    }
    std::map<std::string, std::string> answers;
    for (const auto& each : undisturbed_.take_bytes("answers")) answers[*each.key] = *each.value;
    EXPECT_EQ(cluster_.read_table("answers"), answers);
  }

  /// The active task and its standbys have each store up to the end of its changelog, and with the same rows.
  void check_stores() {
    cluster_.live(12s);
    for (simulated_instance* each : instances_) each->kill();
    for (const std::string store : {"seen", "counts", "digits"}) {
      const std::string topic = fmt::format("app-{}-changelog", store);
      for (const auto& [partition, end] : cluster_.ends(topic)) {
        const auto logged = cluster_.read_table(topic, partition.partition.value());
        int holders = 0;
        for (simulated_instance* instance : instances_) {
          for (auto& [task, folder] : instance->folder().tasks) {
            const auto checkpoint = folder.checkpoints.find(store);
            if (task.partition != partition.partition.value() || checkpoint == folder.checkpoints.end() ||
                checkpoint->second.position != end.value()) {
              continue;
            }
            ++holders;
            std::map<std::string, std::string> rows;
            folder.stores[store].walk({}, {}, [&](bytes_view row, bytes_view value, std::int64_t) {
              return rows.emplace(as_text(row), as_text(value)).second;
            });
            EXPECT_EQ(rows, logged) << store << " of task " << to_string(task);
          }
        }
        EXPECT_GT(holders, standby_replicas_) << topic << "-" << partition.partition.value();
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
  bool has_refused_ = false;
};

TEST(StreamsUnderFaults, LoseNothingThatAnUndisturbedRunProduces) {
  EXPECT_TRUE(sim::for_each_seed({.count = 2,
                                  .settings = [](std::uint64_t) { return sim::calm(); },
                                  .failed = [] { return ::testing::Test::HasFailure(); }},
                                 [](sim::simulator& world) { fault_run(world).run(); }));
}

}  // namespace
}  // namespace moldau::streams
