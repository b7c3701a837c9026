#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/streams/sim/timed_program.hpp"

/// The meaning of a `program`, as a batch computation. This shares no code with the engine.
namespace moldau::timed_model {

struct event {
  std::int64_t time_ms = 0;
  std::string key;
  std::int64_t value = 0;

  friend auto operator<=>(const event&, const event&) = default;
};
using events = std::vector<event>;
using rows = std::map<std::string, std::int64_t>;

/// The records of the tables that are read from topics of their own.
struct table_inputs {
  events direct;
  events loaded_first;
  events global;
  /// It is complete before the application starts, and later than the backlog.
  events snapshot;
  /// With watermarks: the time of the first start. Without a value, a record that is older than
  /// its key's first row gets the newest row.
  std::optional<std::int64_t> first_start_ms;
};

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
/// Another order of the times gives another result.
[[nodiscard]] inline std::int64_t folded(std::int64_t so_far, std::int64_t time_ms) {
  return 1 + (((so_far * 31) + time_ms) % 89);
}
/// The records of each step, from those of the inputs.
[[nodiscard]] std::vector<events> compute_streams(const std::vector<step>& steps, std::vector<events> streams,
                                                  const table_inputs& tables);
/// The last rows of a step that `gives_rows`, from the records of its input before `end_ms`.
[[nodiscard]] rows compute_rows(const step& by, const events& in, std::int64_t end_ms, const table_inputs& tables);

}  // namespace moldau::timed_model
