#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

/// Random programs as plain data, and their meaning as a batch computation. This shares no code with the engine.
namespace moldau::batch_model {

enum class step_kind : std::uint8_t {
  // These give streams.
  read_stream,
  filter_records,
  map_records,
  rekey,
  duplicate,
  merge,
  join_streams,
  // These give tables. Windows are regrouped at once, so that all tables have text keys.
  read_table,
  aggregate,
  cogroup,
  tumbling,
  hopping,
  sliding,
  sessions,
  filter_rows,
  map_rows,
  copy_table,
  regroup,
  inner_join,
  left_join,
  outer_join,
  inner_foreign_join,
  left_foreign_join,
};

[[nodiscard]] constexpr bool gives_table(step_kind kind) {
  return kind >= step_kind::read_table;
}

/// A sum of a stream begins at `sum_start`, and `reduce` gives the maximum of a stream and the sum of a table.
enum class fold : std::uint8_t { count, sum, reduce };

struct step {
  step_kind kind;
  /// Indexes of earlier steps.
  std::size_t left = 0;
  std::size_t right = 0;
  /// Varies the step's function.
  std::int64_t salt = 0;
  /// Of a stream's aggregate, and of a regrouped table's.
  fold of_records = fold::count;
  fold of_rows = fold::count;
  bool has_store = false;
};

struct input_record {
  /// The index of the step that reads it.
  std::size_t source;
  std::string key;
  std::optional<std::int64_t> value;
  std::int64_t timestamp_ms;
};

struct program {
  std::vector<step> steps;
  std::vector<input_record> input;
};

using rows = std::map<std::string, std::int64_t>;

inline constexpr std::int64_t sum_start = 7;
inline constexpr std::int64_t window_ms = 10;
inline constexpr std::int64_t advance_ms = 4;
inline constexpr std::int64_t gap_ms = 3;

/// The functions that a user would write. All values stay above 0, so a regrouped aggregate is 0 only without rows.
[[nodiscard]] bool passes(std::int64_t value, std::int64_t salt);
[[nodiscard]] std::int64_t mapped(std::int64_t value, std::int64_t salt);
[[nodiscard]] std::string key_for(std::int64_t number, std::int64_t salt);
[[nodiscard]] std::optional<std::string> foreign_key_for(std::int64_t value, std::int64_t salt);
[[nodiscard]] std::int64_t joined(const std::int64_t* left, const std::int64_t* right);

/// Two streams and two tables, and three to six further steps. The input has deletions, and equal and unordered
/// timestamps from `start_ms` on.
[[nodiscard]] program make_program(std::uint64_t seed, std::int64_t start_ms);
[[nodiscard]] std::string describe(const program& of);
/// The final rows of each table, by the step's index.
[[nodiscard]] std::map<std::size_t, rows> compute_tables(const program& of);

}  // namespace moldau::batch_model
