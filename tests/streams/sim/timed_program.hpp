#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

/// Random programs whose results depend on event time, as plain data.
namespace moldau::timed_model {

enum class step_kind : std::uint8_t {
  read,
  /// These give the same records in any order.
  filter,
  branch,
  flat_map,
  rekey,
  repartition,
  merge,
  look_up,
  batch,
  final_windows,
  final_sessions,
  final_hopping,
  final_sliding,
  join,
  left_join,
  outer_join,
  /// These change the keys, and then aggregate with `folded`. The first four send every update.
  fold,
  unlimited_fold,
  window_fold,
  cogroup_fold,
  final_fold,
  final_cogroup,
  /// Processors. The first gives each record the time since its key's previous one, as `map_with_state` would.
  measure_gaps,
  deduplicate,
  report_silence,
  /// These give tables whose updates depend on timing, so only their last rows are determined. No step reads them.
  count,
  suppressed_fold,
  regroup,
  foreign_key_join,
  table_join
};

/// The tables of `look_up`. `with_grace` is versioned too, and `joined` joins `direct` with `rekeyed`.
enum class table_kind : std::uint8_t {
  versioned,
  rekeyed,
  summed,
  direct,
  global,
  with_grace,
  joined,
  /// With `load_first`: read directly, and through a repartition topic as a table of rows is.
  loaded_first,
  loaded_rows,
  /// Made of `table_inputs::snapshot`: by a foreign-key join, by regrouping that, and by `to_table`.
  loaded_foreign_key,
  loaded_regrouped,
  loaded_stream
};

struct step {
  step_kind kind = step_kind::read;
  /// Indexes of earlier steps.
  std::size_t left = 0;
  std::size_t right = 0;
  std::int64_t salt = 0;
  table_kind table = table_kind::versioned;
};

struct program {
  std::vector<step> steps;
  /// Such a program joins only tables that are loaded first, and has no other step that needs watermarks.
  bool loads_all_tables = false;
  bool has_watermarks = true;
  /// Otherwise the program has no option, and no partition lags.
  bool has_idle_time = false;
};

/// The first steps read the inputs. Some tables are made of the last one, after a change of its keys.
inline constexpr std::size_t inputs = 3;

[[nodiscard]] inline bool joins_streams(step_kind kind) {
  return kind >= step_kind::join && kind <= step_kind::outer_join;
}
[[nodiscard]] inline bool is_fold(step_kind kind) {
  return kind >= step_kind::fold && kind <= step_kind::final_cogroup;
}
[[nodiscard]] inline bool is_processor(step_kind kind) {
  return kind >= step_kind::measure_gaps && kind <= step_kind::report_silence;
}
[[nodiscard]] inline bool gives_rows(step_kind kind) {
  return kind >= step_kind::count;
}
[[nodiscard]] inline bool has_two_inputs(step_kind kind) {
  return kind == step_kind::merge || kind == step_kind::cogroup_fold || kind == step_kind::final_cogroup ||
         joins_streams(kind);
}

/// With `has_option`, it has an idle time or no watermarks.
[[nodiscard]] program make_program(std::uint64_t seed, bool has_option);
[[nodiscard]] std::string describe(const program& of);

}  // namespace moldau::timed_model
