#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "moldau/streams_testing/topology_driver.hpp"
#include "testing/sim/seeds.hpp"
#include "tests/streams/sim/batch_model.hpp"
#include "tests/streams/sim/streams_world.hpp"

/// The final tables of random topologies are those of a batch computation over the whole input.
///
/// Steps whose results depend on timing by definition are left out: joins of a stream with a table, outer joins of
/// streams, and windows that close. A group without rows keeps its aggregate, so a filter follows each regrouping.
namespace moldau::streams {
namespace {
namespace random_topologies {

using namespace std::chrono_literals;
namespace model = batch_model;
using model::fold;
using model::step_kind;
using std::chrono::milliseconds;
using text = std::string;
using number = std::int64_t;
using number_stream = stream<text, number>;
using number_table = table<text, number>;
using final_tables = std::map<std::size_t, model::rows>;

text topic_of(const char* prefix, std::size_t step) {
  return prefix + std::to_string(step);
}

void add_number(number& sum, const number& value) {
  sum += value;
}

number higher(const number& one, const number& other) {
  return std::max(one, other);
}

number_table fold_rows(const model::step& by, const grouped_table<text, number>& rows) {
  const auto subtract = [](number& sum, const number& value) { sum -= value; };
  return (by.of_rows == fold::count ? rows.count()
          : by.of_rows == fold::sum ? rows.aggregate(number{0}, add_number, subtract)
                                    : rows.reduce(std::plus<number>(), std::minus<number>()))
      .filter([](const number& value) { return value != 0; });
}

template <typename Grouped>
auto fold_records(const model::step& by, const Grouped& records) {
  if (by.of_records == fold::count) return records.count();
  if (by.of_records == fold::reduce) return records.reduce(higher);
  if constexpr (std::is_same_v<Grouped, session_stream<text, number>>) {
    return records.aggregate(number{0}, add_number, add_number);
  } else {
    return records.aggregate(model::sum_start, add_number);
  }
}

template <typename Key>
number_table regroup_windows(const model::step& by, const table<Key, number>& windows) {
  return fold_rows(by, windows.group_by([salt = by.salt](const Key& key, const number& value) {
    return std::pair(model::key_for(value + key.start_ms, salt), value);
  }));
}

number join_both(const number& left, const number& right) {
  return model::joined(&left, &right);
}

number join_left(const number& left, const number* right) {
  return model::joined(&left, right);
}

number_stream add_stream_step(const model::step& by, const number_stream& left, const number_stream& right) {
  const number salt = by.salt;
  switch (by.kind) {
    case step_kind::filter_records:
      return left.filter([salt](const number& value) { return model::passes(value, salt); });
    case step_kind::map_records:
      return left.map_values([salt](const number& value) { return model::mapped(value, salt); });
    case step_kind::rekey:
      return left.select_key([salt](const number& value) { return model::key_for(value, salt); });
    case step_kind::duplicate:
      return left.flat_map_values(
          [salt](const number& value) { return std::vector{value, model::mapped(value, salt)}; });
    case step_kind::merge:
      return left.merge(right);
    default:
      return left.join(right, join_both, within(milliseconds(model::gap_ms)).grace(1h));
  }
}

number_table add_aggregate(const model::step& by, const number_stream& left, const number_stream& right) {
  if (by.kind == step_kind::aggregate) return fold_records(by, left.group_by_key());
  if (by.kind == step_kind::cogroup) {
    return left.group_by_key()
        .cogroup<number>(add_number)
        .cogroup(right.group_by_key(), [](number& sum, const number& value) { sum += 2 * value; })
        .aggregate(model::sum_start);
  }
  // Windows would count null values.
  const auto grouped = left.filter([](const number&) { return true; }).group_by_key();
  const milliseconds size(model::window_ms);
  if (by.kind == step_kind::sessions) {
    return regroup_windows(by, fold_records(by, grouped.windowed(sessions(milliseconds(model::gap_ms)).grace(1h))));
  }
  if (by.kind == step_kind::sliding) {
    return regroup_windows(by, fold_records(by, grouped.windowed(sliding(size).grace(1h))));
  }
  const milliseconds advance = by.kind == step_kind::tumbling ? size : milliseconds(model::advance_ms);
  return regroup_windows(by, fold_records(by, grouped.windowed(hopping(size, advance).grace(1h))));
}

number_table add_table_step(const model::step& by, const number_table& left, const number_table& right,
                            const store_options& store) {
  const number salt = by.salt;
  const auto foreign_key = [salt](const number& value) { return model::foreign_key_for(value, salt); };
  switch (by.kind) {
    case step_kind::filter_rows:
      return left.filter([salt](const number& value) { return model::passes(value, salt); }, store);
    case step_kind::map_rows:
      return left.map_values([salt](const number& value) { return model::mapped(value, salt); }, store);
    case step_kind::copy_table:
      return left.to_stream().to_table(store);
    case step_kind::regroup:
      return fold_rows(
          by, left.group_by([salt](const number& value) { return std::pair(model::key_for(value, salt), value); }));
    case step_kind::inner_join:
      return left.join(right, join_both, store);
    case step_kind::left_join:
      return left.left_join(right, join_left, store);
    case step_kind::outer_join:
      return left.outer_join(right, model::joined, store);
    case step_kind::inner_foreign_join:
      return left.join(right, foreign_key, join_both, store);
    default:
      return left.left_join(right, foreign_key, join_left, store);
  }
}

/// Step i reads the topic "in<i>" if it is a source, and writes "out<i>" if it is a table.
builder build(const model::program& program, bool has_watermarks) {
  builder flow({.watermarks = has_watermarks});
  std::map<std::size_t, number_stream> streams;
  std::map<std::size_t, number_table> tables;
  for (std::size_t i = 0; i < program.steps.size(); ++i) {
    const model::step& by = program.steps[i];
    if (by.kind == step_kind::read_stream) {
      streams.emplace(i, flow.stream<text, number>(topic_of("in", i)));
    } else if (by.kind == step_kind::read_table) {
      tables.emplace(i, flow.table<text, number>(topic_of("in", i)));
    } else if (!model::gives_table(by.kind)) {
      streams.emplace(i, add_stream_step(by, streams.at(by.left), streams.at(by.right)));
    } else if (by.kind < step_kind::filter_rows) {
      tables.emplace(i, add_aggregate(by, streams.at(by.left), streams.at(by.right)));
    } else {
      const store_options store{.name = by.has_store ? topic_of("store", i) : ""};
      tables.emplace(i, add_table_step(by, tables.at(by.left), tables.at(by.right), store));
    }
  }
  for (const auto& [i, each] : tables) each.to_stream().to(topic_of("out", i));
  return flow;
}

std::optional<text> bytes_of(std::optional<number> value) {
  if (!value) return std::nullopt;
  std::vector<std::byte> out;
  serde<number>().write(*value, out);
  return text(as_text(out));
}

TEST(RandomTopologies, GiveTheTablesOfABatchComputationInTheDriver) {
  for (std::uint64_t seed = 1; seed <= 2'000; ++seed) {
    const model::program program = model::make_program(seed, 1'000);
    streams_testing::topology_driver driver(build(program, /*has_watermarks=*/seed % 2 == 0));
    for (std::size_t i = 0; i < program.input.size(); ++i) {
      const model::input_record& each = program.input[i];
      driver.send_bytes(topic_of("in", each.source), {each.key, bytes_of(each.value), each.timestamp_ms});
      if (i == seed % 200) driver.restart();
    }
    for (const auto& [step, expected] : model::compute_tables(program)) {
      model::rows found;
      for (const auto& update : driver.take<text, std::optional<number>>(topic_of("out", step))) {
        found.erase(update.key);
        if (update.value) found[update.key] = *update.value;
      }
      ASSERT_EQ(found, expected) << "step " << step << " of seed " << seed << "\n" << model::describe(program);
    }
  }
}

/// Half of the input is a backlog. The rest comes while the application runs, and a second instance joins it.
class simulated_run {
 public:
  explicit simulated_run(moldau::testing::sim::simulator& world)
      : cluster_(world, 1),
        program_(model::make_program(world.random().next(), cluster_.wall_ms() - 1'000)),
        expected_(model::compute_tables(program_)),
        variant_(world.random().next()) {}

  void run(bool has_cache) {
    for (std::size_t i = 0; i < 4; ++i) cluster_.create(topic_of("in", i), partitions);
    for (const auto& [step, rows] : expected_) cluster_.create(topic_of("out", step), 1);
    client::properties properties{{"statestore.cache.max.bytes", has_cache ? "100000" : "0"}};
    if ((variant_ & 1U) != 0) properties["processing.guarantee"] = "exactly_once_v2";
    if (is_from_librdkafka()) properties["partitioner"] = "consistent_random";
    const builder flow = build(program_, /*has_watermarks=*/variant_ / 32'768 % 4 != 0);
    const std::size_t half = program_.input.size() / 2;
    write(0, half);
    simulated_instance& first = cluster_.add_instance();
    first.start(flow, cluster_.options(properties));
    cluster_.live(milliseconds(variant_ / 8 % 3'000));
    write(half, program_.input.size());
    if ((variant_ & 4U) != 0) cluster_.add_instance().start(flow, cluster_.options(properties));
    // Equal tables could be a passing state.
    if (cluster_.await([&] { return first.has_ended() || read_tables() == expected_; }, 60s)) cluster_.live(3s);
    ASSERT_FALSE(first.has_ended()) << first.failure() << "\n" << model::describe(program_);
    EXPECT_EQ(read_tables(), expected_) << "variant " << variant_ % 8 << "\n" << model::describe(program_);
    EXPECT_FALSE(first.has_warned("miss rows"));
  }

 private:
  static constexpr std::int32_t partitions = 3;

  [[nodiscard]] bool is_from_librdkafka() const { return (variant_ & 2U) != 0; }

  void write(std::size_t first, std::size_t end) {
    const auto how = is_from_librdkafka() ? client::partitioner::consistent_random : client::partitioner::java;
    for (std::size_t i = first; i < end; ++i) {
      const model::input_record& each = program_.input[i];
      cluster_.send(topic_of("in", each.source), {each.key, bytes_of(each.value), each.timestamp_ms},
                    client::partition_of_key(how, as_bytes(each.key), partitions));
    }
    cluster_.flush();
  }

  final_tables read_tables() {
    final_tables out;
    for (const auto& [step, expected] : expected_) {
      model::rows& rows = out[step];
      for (const auto& [key, value] : cluster_.read_table(topic_of("out", step))) {
        rows[key] = serde<number>().read(as_bytes(value)).value();
      }
    }
    return out;
  }

  streams_world cluster_;
  model::program program_;
  final_tables expected_;
  std::uint64_t variant_;
};

void run_in_simulator(bool has_cache) {
  namespace sim = moldau::testing::sim;
  EXPECT_TRUE(sim::for_each_seed({.count = 5,
                                  .settings = [](std::uint64_t) { return sim::calm(); },
                                  .failed = [] { return ::testing::Test::HasFailure(); },
                                  .log_lines = 20},
                                 [&](sim::simulator& world) { simulated_run(world).run(has_cache); }));
}

TEST(RandomTopologies, GiveTheTablesOfABatchComputationOnSeveralPartitions) {
  run_in_simulator(false);
}

TEST(RandomTopologies, GiveTheTablesOfABatchComputationWithTheRecordCache) {
  run_in_simulator(true);
}

}  // namespace random_topologies
}  // namespace
}  // namespace moldau::streams
