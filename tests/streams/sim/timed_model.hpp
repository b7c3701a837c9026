#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

/// Random programs whose results depend on event time, and their meaning. This shares no code with the engine.
namespace moldau::timed_model {

/// Each gives a stream.
enum class step_kind : std::uint8_t {
  read,
  filter,
  rekey,
  merge,
  batch,
  final_windows,
  final_sessions,
  final_hopping,
  final_sliding,
  flat_map,
  join,
  left_join,
  outer_join,
  look_up,
  /// These change the keys, and then aggregate with `folded`: every update, final windows, and a cogroup's updates.
  fold,
  final_fold,
  cogroup_fold,
  /// Processors. The first gives each record the time since its key's previous one, as `map_with_state` would.
  measure_gaps,
  deduplicate,
  report_silence
};

/// The tables of `look_up`. `with_grace` is versioned too, and `joined` joins `direct` with `rekeyed`.
enum class table_kind : std::uint8_t { versioned, rekeyed, summed, direct, loaded_first, global, with_grace, joined };

struct step {
  step_kind kind = step_kind::read;
  /// Indexes of earlier steps.
  std::size_t left = 0;
  std::size_t right = 0;
  std::int64_t salt = 0;
  table_kind table = table_kind::versioned;
};

struct event {
  std::int64_t time_ms = 0;
  std::string key;
  std::int64_t value = 0;

  friend auto operator<=>(const event&, const event&) = default;
};
using events = std::vector<event>;

/// The records of the tables that are read from topics of their own.
struct table_inputs {
  events direct;
  events loaded_first;
  events global;
};

/// The first steps read the inputs. The other tables are made of the last one, after a change of its keys.
inline constexpr std::size_t inputs = 3;
/// This value deletes a row.
inline constexpr std::int64_t deletion = -1;
/// A key's records count as duplicates for this long, and the key as silent afterwards.
inline constexpr std::int64_t expiry_ms = 1'500;
inline constexpr std::int64_t timer_ms = 1'000;
inline constexpr std::int64_t window_ms = 3'000;
/// Of hopping windows, and the length of sliding ones.
inline constexpr std::int64_t advance_ms = 1'500;
/// Of sessions and joins.
inline constexpr std::int64_t gap_ms = 400;
/// The test gives its later records this value, so a filter behind an input falls silent.
inline constexpr std::int64_t filtered_value = 100;

[[nodiscard]] bool passes(std::int64_t value, std::int64_t salt);
[[nodiscard]] inline bool is_processor(step_kind kind) {
  return kind >= step_kind::measure_gaps;
}
[[nodiscard]] inline bool joins_streams(step_kind kind) {
  return kind >= step_kind::join && kind <= step_kind::outer_join;
}
[[nodiscard]] inline bool has_two_inputs(step_kind kind) {
  return kind == step_kind::merge || kind == step_kind::cogroup_fold || joins_streams(kind);
}
/// Another order of the times gives another result.
[[nodiscard]] inline std::int64_t folded(std::int64_t so_far, std::int64_t time_ms) {
  return 1 + (((so_far * 31) + time_ms) % 89);
}
[[nodiscard]] std::vector<step> make_steps(std::uint64_t seed);
[[nodiscard]] std::string describe(const std::vector<step>& steps);
/// The records of each step, from those of the inputs.
[[nodiscard]] std::vector<events> compute_streams(const std::vector<step>& steps, std::vector<events> streams,
                                                  const table_inputs& tables);

}  // namespace moldau::timed_model
