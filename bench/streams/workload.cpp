#include "bench/streams/workload.hpp"

#include <algorithm>
#include <random>
#include <vector>

#include "bench/client/values.hpp"

namespace moldau::bench {
namespace {

/// SplitMix64's finaliser, a bijection.
std::uint64_t scramble(std::uint64_t z) {
  z = (z ^ (z >> 30U)) * 0xbf58476d1ce4e5b9U;
  z = (z ^ (z >> 27U)) * 0x94d049bb133111ebU;
  return z ^ (z >> 31U);
}

/// Keys, values and timestamps by the record's index in the main input.
class input_records {
 public:
  explicit input_records(const workload& load)
      : load_(load), key_numbers_(load.records), values_(load.value_bytes), key_(load.key_bytes, ' ') {
    // Fewer records than keys are spread over all keys.
    const std::size_t step = std::max<std::size_t>(load.keys / load.records, 1);
    for (std::size_t i = 0; i < load.records; ++i) key_numbers_[i] = static_cast<std::uint32_t>(i * step % load.keys);
    std::ranges::shuffle(key_numbers_, std::mt19937_64(load.records));
  }

  [[nodiscard]] std::size_t key_number(std::size_t index) const { return key_numbers_[index]; }

  /// Hexadecimal digits without order or common prefix. Valid until the next call.
  [[nodiscard]] std::string_view key_of(std::size_t number) {
    std::uint64_t state = number + 1;
    for (std::size_t at = 0; at < key_.size(); ++at) {
      if (at % 16 == 0) state = scramble(state);
      key_[at] = "0123456789abcdef"[state >> (at % 16 * 4) & 15U];
    }
    return key_;
  }
  [[nodiscard]] std::string_view key(std::size_t index) { return key_of(key_number(index)); }
  [[nodiscard]] std::string_view value(std::size_t index) const { return values_.at(index); }
  /// The value that the second input has for a key.
  [[nodiscard]] std::string_view row(std::size_t number) const { return values_.at(number * 7 + 1); }

  /// Record 0 comes before a table's rows, so a pass that starts its clock there includes loading the table.
  [[nodiscard]] std::int64_t time_ms(std::size_t index) const {
    if (index == 0) return load_.start_ms;
    const auto share = static_cast<std::int64_t>(index) * (3 * window_ms - 2);
    return table_time_ms() + 1 + share / static_cast<std::int64_t>(load_.records);
  }
  [[nodiscard]] std::int64_t table_time_ms() const { return load_.start_ms + 1; }
  [[nodiscard]] std::int64_t partner_time_ms(std::size_t index) const { return time_ms(index) + join_ms / 2; }

 private:
  const workload& load_;
  std::vector<std::uint32_t> key_numbers_;
  values values_;
  std::string key_;
};

void write_counts(const workload& load, input_records& in, bool is_windowed, const record_sink& sink) {
  std::vector<std::uint32_t> counts(load.keys);
  std::int64_t window = 0;
  for (std::size_t i = 0; i < load.records; ++i) {
    if (is_windowed && in.time_ms(i) / window_ms != window) {
      window = in.time_ms(i) / window_ms;
      std::ranges::fill(counts, 0);
    }
    sink(in.key(i), std::to_string(++counts[in.key_number(i)]), in.time_ms(i));
  }
}

}  // namespace

workload workload::from(const arguments& given) {
  workload load{.topology = given.text("topology"),
                .keys = static_cast<std::size_t>(given.number("keys", 0)),
                .records = static_cast<std::size_t>(given.number("records", 0)),
                .key_bytes = static_cast<std::size_t>(given.number("key-bytes", 16)),
                .value_bytes = static_cast<std::size_t>(given.number("value-bytes", 100)),
                .start_ms = given.number("start-ms", 0)};
  if (load.keys == 0 || load.records == 0) give_up("--keys and --records are needed");
  if (load.key_bytes < 16 || load.value_bytes < 2) give_up("keys have 16 bytes at least, values 2");
  if (load.start_ms % window_ms != 0) give_up("--start-ms must be the start of a window");
  if (load.topology == "stream_stream" && load.records > load.keys) give_up("a joined stream has each key once");
  return load;
}

void write_main_input(const workload& load, const record_sink& sink) {
  input_records in(load);
  for (std::size_t i = 0; i < load.records; ++i) sink(in.key(i), in.value(i), in.time_ms(i));
}

void write_second_input(const workload& load, const record_sink& sink) {
  input_records in(load);
  if (load.topology == "stream_stream") {
    for (std::size_t i = 0; i < load.records; ++i) sink(in.key(i), in.row(in.key_number(i)), in.partner_time_ms(i));
    return;
  }
  const std::int64_t time_ms = load.topology == "restore" ? load.start_ms : in.table_time_ms();
  for (std::size_t number = 0; number < load.keys; ++number) sink(in.key_of(number), in.row(number), time_ms);
}

void write_expected_output(const workload& load, const record_sink& sink) {
  input_records in(load);
  std::string joined;
  const auto join = [&](std::size_t i) -> std::string_view {
    return joined.assign(in.value(i)).append(in.row(in.key_number(i)));
  };
  if (load.topology == "filter") {
    for (std::size_t i = 0; i < load.records; ++i) {
      if (in.value(i).front() % 2 == 0) sink(in.key(i), in.value(i), in.time_ms(i));
    }
  } else if (load.topology == "flat_map") {
    for (std::size_t i = 0; i < load.records; ++i) {
      sink(in.key(i), in.value(i).substr(0, load.value_bytes / 2), in.time_ms(i));
      sink(in.key(i), in.value(i).substr(load.value_bytes / 2), in.time_ms(i));
    }
  } else if (load.topology == "count" || load.topology == "window") {
    write_counts(load, in, load.topology == "window", sink);
  } else if (load.topology == "stream_table") {
    for (std::size_t i = 1; i < load.records; ++i) sink(in.key(i), join(i), in.time_ms(i));
  } else if (load.topology == "loaded_join") {
    for (std::size_t i = 0; i < load.records; ++i) sink(in.key(i), join(i), in.time_ms(i));
  } else if (load.topology == "stream_stream") {
    for (std::size_t i = 0; i < load.records; ++i) sink(in.key(i), join(i), in.partner_time_ms(i));
  } else if (load.topology == "last_value") {
    write_main_input(load, sink);
  } else if (load.topology == "restore") {
    for (std::size_t i = 0; i < load.records; ++i) sink(in.key(i), in.row(in.key_number(i)), in.time_ms(i));
  } else {
    give_up("there is no topology " + load.topology);
  }
}

}  // namespace moldau::bench
