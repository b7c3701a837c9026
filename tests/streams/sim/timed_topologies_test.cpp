#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <optional>
#include <random>
#include <sstream>
#include <string>
#include <vector>

#include "testing/sim/seeds.hpp"
#include "tests/streams/sim/batch_model.hpp"
#include "tests/streams/sim/batch_step.hpp"
#include "tests/streams/sim/streams_world.hpp"
#include "tests/streams/sim/timed_model.hpp"

/// With watermarks, every step of a random topology gives the records of a batch computation, once each, and while the
/// traffic goes on.
namespace moldau::streams {
namespace {
namespace timed_topologies {

using namespace std::chrono_literals;
namespace model = timed_model;
using model::step_kind;
using std::chrono::milliseconds;
using text = std::string;
using number = std::int64_t;
using number_stream = stream<text, number>;

text input_topic(std::size_t step) {
  return "in" + std::to_string(step);
}

number join_left(const number& left, const number* right) {
  return batch_model::joined(&left, right);
}

number_stream rekey(const number_stream& from, number salt) {
  return from.select_key([salt](const number& value) { return batch_model::key_for(value, salt); });
}

template <typename Key>
number_stream by_record_key(const table<Key, number>& results) {
  return results.to_stream().select_key([](const Key& key, const number&) { return key.key; });
}

template <typename Windows>
number_stream sum_windows(const number_stream& from, const Windows& windows, bool suppresses) {
  const auto grouped = from.group_by_key().windowed(windows);
  return by_record_key(suppresses ? grouped.reduce(std::plus<number>()).suppress(until_window_closes())
                                  : grouped.emit_on_close().reduce(std::plus<number>()));
}

number_stream add_timed_step(const model::step& by, const std::vector<number_stream>& streams,
                             std::optional<table<text, number>>& versions) {
  const number_stream& left = streams[by.left];
  const number_stream& right = streams[by.right];
  const milliseconds gap(model::gap_ms);
  switch (by.kind) {
    case step_kind::filter:
      return left.filter([salt = by.salt](const number& value) { return model::passes(value, salt); });
    case step_kind::rekey:
      return rekey(left, by.salt);
    case step_kind::merge:
      return left.merge(right);
    case step_kind::batch:
      return batch_step::add(left, "batch" + std::to_string(streams.size()), 2s);
    case step_kind::final_windows:
      return sum_windows(left, tumbling(milliseconds(model::window_ms)), by.salt % 3 == 0);
    case step_kind::final_sessions:
      return sum_windows(left, sessions(gap), by.salt % 3 == 0);
    case step_kind::join:
      return left.join(
          right, [](const number& one, const number& other) { return join_left(one, &other); }, within(gap));
    case step_kind::left_join:
      return left.left_join(right, join_left, within(gap));
    default:
      if (!versions)
        versions = rekey(streams[model::inputs - 1], 0).to_table({.name = "versions", .history_ms = 1'000});
      return left.left_join(*versions, join_left);
  }
}

/// The topic "out" gets each step's index and value.
builder build(const std::vector<model::step>& steps) {
  builder flow;
  flow.use_watermarks(4s);
  std::vector<number_stream> streams;
  std::optional<table<text, number>> versions;
  for (std::size_t i = 0; i < steps.size(); ++i) {
    if (i < model::inputs) {
      streams.push_back(flow.stream<text, number>(input_topic(i)));
      continue;
    }
    streams.push_back(add_timed_step(steps[i], streams, versions));
    streams.back()
        .map_values([i](const number& value) { return std::to_string(i) + " " + std::to_string(value); })
        .to("out");
  }
  return flow;
}

/// With `wall_clock`, the second input falls silent. `years_ago` lets the brokers' retention delete what it can.
enum class event_times : std::uint8_t { now, wall_clock, years_ago };
enum class incident : std::uint8_t { second_instance, move, kill, skip_record };

class timed_run {
 public:
  explicit timed_run(moldau::testing::sim::simulator& world) : cluster_(world, 1), random_(world.random().next()) {
    if (times_ == event_times::wall_clock) flow_.close_windows_by_wall_clock(3s);
    for (std::size_t i = 0; i < model::inputs; ++i)
      cluster_.create(input_topic(i), partitions, {{"retention.ms", "-1"}});
    cluster_.create("out", 1, {{"retention.ms", "-1"}});
  }

  void run() {
    SCOPED_TRACE(::testing::Message() << "times " << static_cast<int>(times_) << ", incident "
                                      << static_cast<int>(incident_) << "\n"
                                      << model::describe(steps_));
    for (number age_ms = 15'000; age_ms > 0; age_ms -= 1'000) write_round(event_time_ms() - age_ms, false);
    start(first_);
    // The brokers first apply the retention after 30 s.
    send_traffic(times_ == event_times::years_ago ? 31 : 2 + below(10), false);
    cause_incident();
    send_traffic(5, false);
    const number checked_until_ms = event_time_ms();
    // Each step may wait for a window and a trip through the brokers. A killed instance's transaction has to time out.
    send_traffic((incident_ == incident::kill ? 40 : 20) + (4 * static_cast<number>(steps_.size() - model::inputs)),
                 true);
    for (simulated_instance* each : {&first_, &second_}) {
      ASSERT_FALSE(each->has_ended()) << each->failure();
      for (const char* words : {"dropped a record", "lack", "reopen"}) EXPECT_FALSE(each->has_warned(words)) << words;
      // The end of the traffic must not bring any result.
      each->kill();
    }
    compare_results(checked_until_ms);
  }

 private:
  static constexpr std::int32_t partitions = 2;

  number below(number end) { return static_cast<number>(random_() % static_cast<std::uint64_t>(end)); }
  [[nodiscard]] number event_time_ms() const {
    return cluster_.wall_ms() - (times_ == event_times::years_ago ? milliseconds(std::chrono::years(3)).count() : 0);
  }
  void start(simulated_instance& on) {
    on.start(flow_,
             cluster_.options({{"processing.guarantee", is_exactly_once_ ? "exactly_once_v2" : "at_least_once"}}));
  }

  /// One record in each partition. The gaps between two rounds end every session.
  void write_round(number time_ms, bool is_checked_part_over) {
    for (std::size_t i = 0; i < model::inputs; ++i) {
      if (i == 1 && is_checked_part_over && times_ == event_times::wall_clock) continue;
      for (std::int32_t partition = 0; partition < partitions; ++partition) {
        model::event record{.time_ms = time_ms + (below(280) * partitions) + partition,
                            .value = is_checked_part_over ? model::filtered_value : 1 + below(20)};
        while (record.key.empty() || client::partition_of_key(client::partitioner::java, as_bytes(record.key),
                                                              partitions) != partition_id(partition)) {
          record.key = batch_model::key_for(below(100), 0);
        }
        std::vector<std::byte> value;
        serde<number>().write(record.value, value);
        cluster_.send(input_topic(i), {record.key, text(as_text(value)), record.time_ms});
        input_[i].push_back(record);
      }
    }
    cluster_.flush();
  }
  void send_traffic(number seconds, bool is_checked_part_over) {
    for (; seconds > 0; --seconds) {
      const number time_ms = event_time_ms();
      cluster_.live(1s);
      write_round(time_ms, is_checked_part_over);
    }
  }

  void cause_incident() {
    if (incident_ == incident::skip_record) ASSERT_TRUE(cluster_.await([&] { return cluster_.is_committed("in0"); }));
    if (incident_ == incident::kill) {
      first_.kill();
    } else if (incident_ != incident::second_instance) {
      ASSERT_EQ(cluster_.close(first_), "");
    }
    if (incident_ == incident::skip_record) {
      cluster_.write("in0", {{"k0", "no number"}});
      // As `moldau group reset app --topic in0 --to +1` does.
      auto commits = cluster_.get(cluster_.admin().group_offsets("app"));
      for (const auto& [partition, end] : cluster_.ends("in0")) commits.at(partition).offset = end;
      cluster_.get(cluster_.admin().alter_group_offsets("app", commits));
    }
    start(second_);
  }

  void compare_results(number until_ms) {
    std::vector<model::events> found(steps_.size());
    for (const text_record& each : cluster_.read("out")) {
      std::size_t step = 0;
      number value = 0;
      std::istringstream(each.value.value()) >> step >> value;
      found.at(step).push_back({each.timestamp_ms, each.key, value});
    }
    const std::vector<model::events> expected = model::compute_streams(steps_, input_);
    const auto surplus = [until_ms](const model::events& all, const model::events& without) {
      model::events rest;
      std::ranges::set_difference(all, without, std::back_inserter(rest));
      std::ostringstream out;
      for (const auto& [time_ms, key, value] : rest) {
        if (time_ms < until_ms) out << key << "=" << value << " at " << time_ms - until_ms << "; ";
      }
      return out.str();
    };
    for (std::size_t i = model::inputs; i < steps_.size() && !::testing::Test::HasFatalFailure(); ++i) {
      std::ranges::sort(found[i]);
      EXPECT_EQ(surplus(found[i], expected[i]), "") << "wrong or repeated in step " << i;
      ASSERT_EQ(surplus(expected[i], found[i]), "") << "missing in step " << i;
    }
  }

  streams_world cluster_;
  std::mt19937_64 random_;
  std::vector<model::step> steps_ = model::make_steps(random_());
  event_times times_ = static_cast<event_times>(below(3));
  incident incident_ = static_cast<incident>(below(4));
  bool is_exactly_once_ = below(2) == 0 || incident_ == incident::kill;
  builder flow_ = build(steps_);
  std::vector<model::events> input_ = std::vector<model::events>(model::inputs);
  simulated_instance& first_ = cluster_.add_instance();
  simulated_instance& second_ = cluster_.add_instance();
};

TEST(TimedTopologies, GiveTheRecordsOfABatchComputationWhileTrafficGoesOn) {
  namespace sim = moldau::testing::sim;
  EXPECT_TRUE(sim::for_each_seed({.count = 30,
                                  .settings = [](std::uint64_t) { return sim::calm(); },
                                  .failed = [] { return ::testing::Test::HasFailure(); },
                                  .log_lines = 20},
                                 [](sim::simulator& world) { timed_run(world).run(); }));
}

}  // namespace timed_topologies
}  // namespace
}  // namespace moldau::streams
