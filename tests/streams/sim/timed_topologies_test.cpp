#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "moldau/streams/record_processor.hpp"
#include "moldau/streams/table_joins.hpp"
#include "testing/sim/seeds.hpp"
#include "tests/streams/sim/batch_model.hpp"
#include "tests/streams/sim/batch_step.hpp"
#include "tests/streams/sim/streams_world.hpp"
#include "tests/streams/sim/timed_model.hpp"

/// With watermarks, every step of a random topology gives the records of a batch computation, once each, and while the
/// traffic goes on. Each topology runs on live traffic and on a backlog, and one partition always lags.
namespace moldau::streams {
namespace {
namespace timed_topologies {

using namespace std::chrono_literals;
namespace model = timed_model;
using model::step_kind;
using model::table_kind;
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

number join_both(const number& left, const number& right) {
  return batch_model::joined(&left, &right);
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

/// Gives each record its time as its value, so that the order among the records of one key and time doesn't matter.
grouped_stream<text, number> group_times(const number_stream& from, number salt) {
  const auto take_time = [](const untyped_record& in, context& here) {
    untyped_record out = in;
    out.value = &in.timestamp_ms;
    here.forward(out);
  };
  return number_stream(add_step(rekey(from, salt).position(), "KSTREAM-MAPVALUES-", "", detail::supply(take_time)))
      .group_by_key();
}

void fold_time(number& so_far, const number& time_ms) {
  so_far = model::folded(so_far, time_ms);
}

/// The processors of the model. The store has each key's last time.
class timed_processor final : public record_processor<text, number> {
 public:
  timed_processor(step_kind kind, text store) : kind_(kind), store_(std::move(store)) {}

 private:
  void init() override {
    last_ms_ = store<text, number>(store_);
    if (kind_ != step_kind::report_silence) return;
    every(milliseconds(model::timer_ms), time_kind::stream, [this](number now_ms) {
      last_ms_.for_each([&](const text& key, number time_ms) {
        if (now_ms - time_ms <= model::expiry_ms) return;
        last_ms_.erase(key);
        forward(key, now_ms - time_ms);
      });
    });
  }
  void on_record(const record<text, number>& in) override {
    const std::optional<number> last_ms = last_ms_.get(in.key);
    const number gap = in.timestamp_ms - last_ms.value_or(in.timestamp_ms);
    if (kind_ == step_kind::deduplicate && last_ms && gap < model::expiry_ms) return;
    last_ms_.put(in.key, in.timestamp_ms);
    if (kind_ != step_kind::report_silence) forward(in.key, gap);
  }

  step_kind kind_;
  text store_;
  store_view<text, number> last_ms_;
};

/// Makes each table at its first use.
class joined_tables {
 public:
  explicit joined_tables(builder& flow) : flow_(flow) {}

  number_stream join(const number_stream& left, table_kind kind, const number_stream& last_input) {
    if (kind == table_kind::global) {
      if (!global_) global_ = flow_.global_table<text, number>("global", {.name = "global", .in_memory = true});
      return left.left_join(*global_, [](const text& key, const number&) { return key; }, join_left);
    }
    if (kind != table_kind::with_grace) return left.left_join(table_of(kind, last_input), join_left);
    return left.left_join(table_of(table_kind::versioned, last_input), join_left,
                          join_grace(milliseconds(model::gap_ms)));
  }

 private:
  const table<text, number>& table_of(table_kind kind, const number_stream& last_input) {
    if (!tables_.contains(kind)) tables_.emplace(kind, make_table(kind, last_input));
    return tables_.at(kind);
  }
  table<text, number> make_table(table_kind kind, const number_stream& last_input) {
    switch (kind) {
      case table_kind::versioned:
        return rekey(last_input, 0).to_table({.name = "versions", .history_ms = 1'000});
      case table_kind::rekeyed:
        return rekey(last_input, 0).to_table({.name = "rekeyed"});
      case table_kind::summed:
        return rekey(last_input, 0).group_by_key().reduce(std::plus<number>(), {.name = "summed"});
      case table_kind::direct:
        return flow_.table<text, number>("direct");
      case table_kind::joined:
        return table_of(table_kind::direct, last_input).join(table_of(table_kind::rekeyed, last_input), join_both);
      default:
        load_first(flow_, "loaded");
        return flow_.table<text, number>("loaded");
    }
  }

  builder& flow_;
  std::map<table_kind, table<text, number>> tables_;
  std::optional<global_table<text, number>> global_;
};

number_stream add_processor(builder& flow, const number_stream& from, step_kind kind, const text& store) {
  flow.add_store(make_key_value_store(store));
  return (from.position().key_changed ? from.repartition() : from).process<timed_processor>({store}, kind, store);
}

number_stream add_timed_step(builder& flow, const model::step& by, const std::vector<number_stream>& streams,
                             joined_tables& tables) {
  const number_stream& left = streams[by.left];
  const number_stream& right = streams[by.right];
  const milliseconds gap(model::gap_ms);
  const milliseconds window(model::window_ms);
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
      return sum_windows(left, tumbling(window), by.salt % 3 == 0);
    case step_kind::final_sessions:
      return sum_windows(left, sessions(gap), by.salt % 3 == 0);
    case step_kind::final_hopping:
      return sum_windows(left, hopping(window, milliseconds(model::advance_ms)), by.salt % 3 == 0);
    case step_kind::final_sliding:
      return sum_windows(left, sliding(milliseconds(model::advance_ms)), by.salt % 3 == 0);
    case step_kind::flat_map:
      return left.flat_map_values(
          [](const number& value) { return std::vector<number>(static_cast<std::size_t>(value % 3), value); });
    case step_kind::fold:
      return group_times(left, by.salt).aggregate(number{0}, fold_time).to_stream();
    case step_kind::final_fold:
      return by_record_key(
          group_times(left, by.salt).windowed(tumbling(window)).emit_on_close().aggregate(number{0}, fold_time));
    case step_kind::cogroup_fold:
      return group_times(left, by.salt)
          .cogroup<number>(fold_time)
          .cogroup(group_times(right, by.salt), fold_time)
          .aggregate(0)
          .to_stream();
    case step_kind::join:
      return left.join(right, join_both, within(gap));
    case step_kind::outer_join:
      return left.outer_join(right, batch_model::joined, within(gap));
    case step_kind::left_join:
      return left.left_join(right, join_left, within(gap));
    case step_kind::look_up:
      return tables.join(left, by.table, streams[model::inputs - 1]);
    default:
      return add_processor(flow, left, by.kind, "processor" + std::to_string(streams.size()));
  }
}

/// The topic "out" gets each step's index and value.
builder build(const std::vector<model::step>& steps) {
  builder flow;
  flow.use_watermarks(4s);
  std::vector<number_stream> streams;
  joined_tables tables(flow);
  for (std::size_t i = 0; i < steps.size(); ++i) {
    if (i < model::inputs) {
      streams.push_back(flow.stream<text, number>(input_topic(i)));
      continue;
    }
    streams.push_back(add_timed_step(flow, steps[i], streams, tables));
    streams.back()
        .map_values([i](const number& value) { return std::to_string(i) + " " + std::to_string(value); })
        .to("out");
  }
  return flow;
}

/// With `wall_clock`, the second input falls silent. `years_ago` lets the brokers' retention delete what it can.
enum class event_times : std::uint8_t { now, wall_clock, years_ago };
enum class incident : std::uint8_t { second_instance, move, kill, skip_record };
enum class traffic : std::uint8_t { live, backlog };

class timed_run {
 public:
  timed_run(moldau::testing::sim::simulator& world, traffic kind)
      : cluster_(world, 1), random_(world.random().next()), traffic_(kind) {
    if (times_ == event_times::wall_clock) flow_.close_windows_by_wall_clock(3s);
    for (std::size_t i = 0; i < model::inputs; ++i)
      cluster_.create(input_topic(i), partitions, {{"retention.ms", "-1"}});
    for (const char* topic : {"direct", "loaded", "global"})
      cluster_.create(topic, partitions, {{"retention.ms", "-1"}});
    cluster_.create("out", 1, {{"retention.ms", "-1"}});
  }

  void run() {
    SCOPED_TRACE(::testing::Message() << "times " << static_cast<int>(times_) << ", incident "
                                      << static_cast<int>(incident_) << "\n"
                                      << model::describe(steps_));
    const number backlog_ms = traffic_ == traffic::backlog ? 30'000 : 0;
    write_first_rows(event_time_ms() - backlog_ms - 1);
    for (number age_ms = backlog_ms; age_ms > 0; age_ms -= 1'000) write_round(event_time_ms() - age_ms, false);
    // The row of this key is later than the backlog, as in a snapshot.
    write("loaded", {event_time_ms(), snapshot_key, 7}, tables_.loaded_first);
    cluster_.flush();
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
      for (const char* words : {"dropped", "lack", "reopen", "out of order", "later than"})
        EXPECT_FALSE(each->has_warned(words)) << words;
      // The end of the traffic must not bring any result.
      each->kill();
    }
    compare_results(checked_until_ms);
  }

 private:
  static constexpr std::int32_t partitions = 2;
  static constexpr const char* snapshot_key = "k1";

  struct unsent_record {
    text topic;
    text_record record;
  };

  number below(number end) { return static_cast<number>(random_() % static_cast<std::uint64_t>(end)); }
  [[nodiscard]] number event_time_ms() const {
    return cluster_.wall_ms() - (times_ == event_times::years_ago ? milliseconds(std::chrono::years(3)).count() : 0);
  }
  void start(simulated_instance& on) {
    on.start(flow_,
             cluster_.options({{"processing.guarantee", is_exactly_once_ ? "exactly_once_v2" : "at_least_once"}}));
  }

  static std::int32_t partition_of(const text& key) {
    return client::partition_of_key(client::partitioner::java, as_bytes(key), partitions)->value();
  }
  /// The tables that count as complete at the start have no lagging partition.
  void write(const text& topic, const model::event& record, model::events& written) {
    std::vector<std::byte> value;
    serde<number>().write(record.value, value);
    text_record out{record.key, text(as_text(value)), record.time_ms};
    if (record.value == model::deletion) out.value.reset();
    if (partition_of(record.key) == lagging_partition_ && topic != "loaded" && topic != "global") {
      unsent_.push_back({topic, out});
    } else {
      cluster_.send(topic, out);
    }
    written.push_back(record);
  }
  void write_first_rows(number time_ms) {
    std::set<text> keys;
    for (number i = 0; i < 100; ++i) keys.insert(batch_model::key_for(i, 0));
    for (const text& key : keys) {
      if (key == snapshot_key) continue;
      write("loaded", {time_ms, key, 1 + below(20)}, tables_.loaded_first);
      write("global", {time_ms, key, 1 + below(20)}, tables_.global);
    }
  }
  model::event make_record(number time_ms, std::int32_t partition, number value) {
    model::event record{.time_ms = time_ms + (below(280) * partitions) + partition, .value = value};
    while (record.key.empty() || partition_of(record.key) != partition)
      record.key = batch_model::key_for(below(100), 0);
    return record;
  }
  /// One record in each partition. The gaps between two rounds end every session.
  void write_round(number time_ms, bool is_checked_part_over) {
    for (std::int32_t partition = 0; partition < partitions; ++partition) {
      for (std::size_t i = 0; i < model::inputs; ++i) {
        if (i == 1 && is_checked_part_over && times_ == event_times::wall_clock) continue;
        const number value = is_checked_part_over ? model::filtered_value : 1 + below(20);
        write(input_topic(i), make_record(time_ms, partition, value), input_[i]);
      }
      // These tables become idle at last.
      if (is_checked_part_over) continue;
      write("direct", make_record(time_ms, partition, below(5) == 0 ? model::deletion : below(20)), tables_.direct);
      model::event row{.key = snapshot_key};
      while (row.key == snapshot_key)
        row = make_record(time_ms, partition, below(5) == 0 ? model::deletion : below(20));
      write("loaded", row, tables_.loaded_first);
    }
    cluster_.flush();
  }
  /// The lagging partition gets its records, and its whole backlog, after every second round.
  void send_traffic(number seconds, bool is_checked_part_over) {
    for (; seconds > 0; --seconds) {
      const number time_ms = event_time_ms();
      cluster_.live(1s);
      write_round(time_ms, is_checked_part_over);
      if (++rounds_ % 2 == 0 || seconds == 1) send_lagging_records();
    }
  }
  void send_lagging_records() {
    for (const unsent_record& each : std::exchange(unsent_, {})) cluster_.send(each.topic, each.record);
    cluster_.flush();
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

  void compare_results(number checked_until_ms) {
    std::vector<model::events> found(steps_.size());
    for (const text_record& each : cluster_.read("out")) {
      std::size_t step = 0;
      number value = 0;
      std::istringstream(each.value.value()) >> step >> value;
      found.at(step).push_back({each.timestamp_ms, each.key, value});
    }
    const std::vector<model::events> expected = model::compute_streams(steps_, input_, tables_);
    const auto surplus = [](const model::events& all, const model::events& without, number until_ms) {
      model::events rest;
      std::ranges::set_difference(all, without, std::back_inserter(rest));
      std::ostringstream out;
      for (const auto& [time_ms, key, value] : rest) {
        if (time_ms < until_ms) out << key << "=" << value << " at " << time_ms - until_ms << "; ";
      }
      return out.str();
    };
    // The time behind a processor moves only with its records, so later steps may rightly keep their last results.
    std::vector<number> reached_ms(steps_.size(), INT64_MAX);
    for (std::size_t i = model::inputs; i < steps_.size() && !::testing::Test::HasFatalFailure(); ++i) {
      const model::step& by = steps_[i];
      const std::size_t right = model::has_two_inputs(by.kind) ? by.right : by.left;
      reached_ms[i] = std::min(reached_ms[by.left], reached_ms[right]) - model::window_ms;
      std::ranges::sort(found[i]);
      EXPECT_EQ(surplus(found[i], expected[i], checked_until_ms), "") << "wrong or repeated in step " << i;
      ASSERT_EQ(surplus(expected[i], found[i], std::min(checked_until_ms, reached_ms[i])), "")
          << "missing in step " << i;
      if (model::is_processor(by.kind))
        reached_ms[i] = std::min(reached_ms[i], found[i].empty() ? 0 : found[i].back().time_ms);
    }
  }

  streams_world cluster_;
  std::mt19937_64 random_;
  traffic traffic_;
  std::vector<model::step> steps_ = model::make_steps(random_());
  event_times times_ = static_cast<event_times>(below(3));
  incident incident_ = static_cast<incident>(below(4));
  bool is_exactly_once_ = below(2) == 0 || incident_ == incident::kill;
  number lagging_partition_ = below(partitions);
  builder flow_ = build(steps_);
  std::vector<model::events> input_ = std::vector<model::events>(model::inputs);
  model::table_inputs tables_;
  std::vector<unsent_record> unsent_;
  number rounds_ = 0;
  simulated_instance& first_ = cluster_.add_instance();
  simulated_instance& second_ = cluster_.add_instance();
};

void check_seeds(traffic kind) {
  namespace sim = moldau::testing::sim;
  EXPECT_TRUE(sim::for_each_seed({.count = 20,
                                  .settings = [](std::uint64_t) { return sim::calm(); },
                                  .failed = [] { return ::testing::Test::HasFailure(); },
                                  .log_lines = 20},
                                 [kind](sim::simulator& world) { timed_run(world, kind).run(); }));
}

TEST(TimedTopologies, GiveTheRecordsOfABatchComputationOnLiveTraffic) {
  check_seeds(traffic::live);
}

TEST(TimedTopologies, GiveTheRecordsOfABatchComputationOnABacklog) {
  check_seeds(traffic::backlog);
}

}  // namespace timed_topologies
}  // namespace
}  // namespace moldau::streams
