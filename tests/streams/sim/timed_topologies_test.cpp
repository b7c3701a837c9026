#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <iterator>
#include <random>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "testing/sim/seeds.hpp"
#include "tests/streams/sim/batch_model.hpp"
#include "tests/streams/sim/streams_world.hpp"
#include "tests/streams/sim/timed_model.hpp"
#include "tests/streams/sim/timed_topology.hpp"

/// With watermarks or `load_first`, every step of a random topology gives the records of a batch computation, once
/// each, and while the traffic goes on. Each topology without an option runs on live traffic and on a backlog. Others
/// have an idle time that covers a lagging partition, or no watermarks.
namespace moldau::streams::timed_topologies {
namespace {

using namespace std::chrono_literals;
namespace model = timed_model;
using std::chrono::milliseconds;
using text = std::string;
using number = std::int64_t;

/// With `wall_clock`, the second input falls silent. `years_ago` lets the brokers' retention delete what it can.
enum class event_times : std::uint8_t { now, wall_clock, years_ago };
enum class incident : std::uint8_t { second_instance, move, kill, skip_record };
enum class traffic : std::uint8_t { live, backlog };

/// The application can't tell these tables' snapshot from later changes, and warns of it.
bool joins_newest_rows(const model::step& by) {
  return by.kind == model::step_kind::look_up &&
         (by.table == model::table_kind::loaded_foreign_key || by.table == model::table_kind::loaded_regrouped);
}

/// These tables give earlier records the rows that existed at the first start.
bool joins_first_rows(const model::step& by) {
  return by.kind == model::step_kind::look_up &&
         (by.table == model::table_kind::loaded_first || by.table == model::table_kind::loaded_rows);
}

class timed_run {
 public:
  timed_run(moldau::testing::sim::simulator& world, traffic kind, bool has_option)
      : cluster_(world, 1), random_(world.random().next()), traffic_(kind), has_option_(has_option) {
    if (times_ == event_times::wall_clock && program_.has_watermarks) flow_.close_windows_by_wall_clock(3s);
    for (std::size_t i = 0; i < model::inputs; ++i)
      cluster_.create(input_topic(i), partitions, {{"retention.ms", "-1"}});
    for (const char* topic : {"direct", "loaded", "rows", "global", "left", "right", "snapshot"})
      cluster_.create(topic, partitions, {{"retention.ms", "-1"}});
    cluster_.create("out", 1, {{"retention.ms", "-1"}});
  }

  void run() {
    SCOPED_TRACE(::testing::Message() << "times " << static_cast<int>(times_) << ", incident "
                                      << static_cast<int>(incident_) << "\n"
                                      << model::describe(program_));
    const number backlog_ms = traffic_ == traffic::backlog ? 30'000 : 0;
    write_first_rows(event_time_ms() - backlog_ms - 1);
    for (number age_ms = backlog_ms; age_ms > 0; age_ms -= 1'000) write_round(event_time_ms() - age_ms, false);
    // The row of this key is later than the backlog, as in a snapshot.
    write_loaded({event_time_ms() - 1, snapshot_key, 5});
    write_loaded({event_time_ms(), snapshot_key, 7});
    if (limits_later_rows()) tables_.first_start_ms = event_time_ms();
    write_snapshot();
    cluster_.flush();
    start(first_);
    // The brokers first apply the retention after 30 s.
    send_traffic(times_ == event_times::years_ago ? 31 : 2 + below(10), false);
    cause_incident();
    send_traffic(5, false);
    checked_until_ms_ = event_time_ms();
    // Each step may wait for a window and a trip through the brokers. A killed instance's transaction has to time out.
    // Old records wait for idle inputs, which takes 6 s longer by default than with the idle time of 4 s.
    const number idle_seconds = program_.has_idle_time || times_ != event_times::years_ago ? 0 : 6;
    send_traffic((incident_ == incident::kill ? 40 : 20) + idle_seconds +
                     (4 * static_cast<number>(steps_.size() - model::inputs)),
                 true);
    for (simulated_instance* each : {&first_, &second_}) {
      ASSERT_FALSE(each->has_ended()) << each->failure();
      for (const char* words : {"dropped", "lack", "reopen", "out of order"})
        EXPECT_FALSE(each->has_warned(words)) << words;
      // Keys of the snapshot have changed, so their rows at the backlog's time are unknown.
      if (traffic_ == traffic::live ||
          (!(limits_later_rows() && joins_snapshots()) && std::ranges::none_of(steps_, joins_newest_rows)))
        EXPECT_FALSE(each->has_warned("later than"));
      // The end of the traffic must not bring any result.
      each->kill();
    }
    compare_results(checked_until_ms_);
  }

 private:
  static constexpr std::int32_t partitions = 2;
  static constexpr const char* snapshot_key = "k1";
  /// If `limits_later_rows`, the loaded tables get this key only after the first start.
  static constexpr const char* new_key = "k2";

  struct unsent_record {
    text topic;
    text_record record;
  };

  [[nodiscard]] bool limits_later_rows() const { return program_.has_watermarks; }
  [[nodiscard]] bool joins_snapshots() const {
    return program_.loads_all_tables || std::ranges::any_of(steps_, joins_first_rows);
  }
  /// A run that ends earlier leaves no trace, so the next one is the first start for the tasks of `new_key`.
  [[nodiscard]] bool have_joins_loaded_tables() const {
    for (std::size_t i = model::inputs; i < steps_.size(); ++i) {
      if (joins_first_rows(steps_[i]) && !seen_.contains({i, new_key})) return false;
    }
    return true;
  }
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
  static std::set<text> all_keys() {
    std::set<text> keys;
    for (number i = 0; i < 100; ++i) keys.insert(batch_model::key_for(i, 0));
    return keys;
  }
  static text_record encode(const model::event& record) {
    std::vector<std::byte> value;
    serde<number>().write(record.value, value);
    text_record out{record.key, text(as_text(value)), record.time_ms};
    if (record.value == model::deletion) out.value.reset();
    return out;
  }
  void write(const text& topic, const model::event& record, model::events& written) {
    if (partition_of(record.key) == lagging_partition_ && topic != "global") {
      unsent_.push_back({topic, encode(record)});
    } else {
      cluster_.send(topic, encode(record));
    }
    written.push_back(record);
  }
  /// The tables that count as complete at the start have no lagging partition.
  void write_loaded(const model::event& row) {
    if (row.key == new_key && limits_later_rows() && !has_first_start_ended_) return;
    for (const char* topic : {"loaded", "rows"}) cluster_.send(topic, encode(row));
    tables_.loaded_first.push_back(row);
  }
  /// Each key has several rows, so a record that doesn't wait for the whole snapshot gets a wrong one.
  void write_snapshot() {
    const number time_ms = event_time_ms();
    for (number age_ms = 3; age_ms > 0; --age_ms) {
      for (const text& key : all_keys()) {
        const text_record row =
            encode(tables_.snapshot.emplace_back(model::event{time_ms - age_ms, key, 1 + below(20)}));
        for (const char* topic : {"left", "right"}) cluster_.send(topic, row);
        cluster_.send("snapshot", row, partition_id(static_cast<std::int32_t>(below(partitions))));
      }
    }
  }
  void write_first_rows(number time_ms) {
    for (const text& key : all_keys()) {
      if (key == snapshot_key) continue;
      write_loaded({time_ms, key, 1 + below(20)});
      write("global", {time_ms, key, 1 + below(20)}, tables_.global);
    }
  }
  model::event make_record(number time_ms, std::int32_t partition, number value) {
    model::event record{.time_ms = time_ms + (below(280) * partitions) + partition, .value = value};
    while (record.key.empty() || partition_of(record.key) != partition)
      record.key = batch_model::key_for(below(100), 0);
    return record;
  }
  model::event make_change(number time_ms, std::int32_t partition) {
    return make_record(time_ms, partition, below(5) == 0 ? model::deletion : below(20));
  }
  /// One record in each partition. The gaps between two rounds end every session.
  void write_round(number time_ms, bool is_checked_part_over) {
    // These tables become idle at last.
    for (std::int32_t partition = 0; partition < partitions && !is_checked_part_over; ++partition) {
      write("direct", make_change(time_ms, partition), tables_.direct);
      model::event row{.key = snapshot_key};
      while (row.key == snapshot_key) row = make_change(time_ms, partition);
      write_loaded(row);
    }
    // Without watermarks, a record waits only for the changes that were written before it.
    if (!program_.has_watermarks) cluster_.flush();
    for (std::int32_t partition = 0; partition < partitions; ++partition) {
      for (std::size_t i = 0; i < model::inputs; ++i) {
        if (i == 1 && is_checked_part_over && times_ == event_times::wall_clock) continue;
        const number value = is_checked_part_over ? model::filtered_value : 1 + below(20);
        write(input_topic(i), make_record(time_ms, partition, value), input_[i]);
      }
    }
    cluster_.flush();
  }
  /// The lagging partition gets its records, and its whole backlog, after every second round.
  void send_traffic(number seconds, bool is_checked_part_over) {
    for (; seconds > 0; --seconds) {
      const number time_ms = event_time_ms();
      // A task commits the end of its first start at once, so well within this second.
      const bool has_loaded = have_joins_loaded_tables();
      cluster_.live(1s);
      has_first_start_ended_ |= rounds_ >= 5 && has_loaded && !second_.is_up();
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

  static model::rows last_rows(const model::events& updates) {
    model::rows out;
    for (const model::event& each : updates) out[each.key] = each.value;
    std::erase_if(out, [](const auto& row) { return row.second == 0; });
    return out;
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
      if (model::gives_rows(by.kind)) {
        if (reached_ms[i] < checked_until_ms) continue;
        EXPECT_EQ(last_rows(found[i]), model::compute_rows(by, expected[by.left], checked_until_ms, tables_))
            << "in step " << i;
        continue;
      }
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
  bool has_option_;
  model::program program_ = model::make_program(random_(), has_option_);
  const std::vector<model::step>& steps_ = program_.steps;
  event_times times_ = static_cast<event_times>(below(3));
  incident incident_ = static_cast<incident>(below(4));
  bool is_exactly_once_ = below(2) == 0 || incident_ == incident::kill || !has_option_;
  number lagging_partition_ = program_.has_idle_time || !program_.has_watermarks ? below(partitions) : -1;
  number checked_until_ms_ = INT64_MAX;
  result_keys seen_;
  builder flow_ = build(program_, checked_until_ms_, seen_);
  std::vector<model::events> input_ = std::vector<model::events>(model::inputs);
  model::table_inputs tables_;
  std::vector<unsent_record> unsent_;
  number rounds_ = 0;
  bool has_first_start_ended_ = false;
  simulated_instance& first_ = cluster_.add_instance();
  simulated_instance& second_ = cluster_.add_instance();
};

/// Without `kind`, the seed chooses the traffic.
void check_seeds(std::optional<traffic> kind, bool has_option) {
  namespace sim = moldau::testing::sim;
  EXPECT_TRUE(sim::for_each_seed(
      {.count = 20,
       .settings = [](std::uint64_t) { return sim::calm(); },
       .failed = [] { return ::testing::Test::HasFailure(); },
       .log_lines = 20},
      [=](sim::simulator& world) {
        timed_run(world, kind ? *kind : static_cast<traffic>(world.random().next() % 2), has_option).run();
      }));
}

TEST(TimedTopologies, WithNoOptionGiveTheRecordsOfABatchComputationOnLiveTraffic) {
  check_seeds(traffic::live, /*has_option=*/false);
}

TEST(TimedTopologies, WithNoOptionGiveTheRecordsOfABatchComputationOnABacklog) {
  check_seeds(traffic::backlog, /*has_option=*/false);
}

TEST(TimedTopologies, WithOptionsGiveTheRecordsOfABatchComputation) {
  check_seeds(std::nullopt, /*has_option=*/true);
}

}  // namespace
}  // namespace moldau::streams::timed_topologies
