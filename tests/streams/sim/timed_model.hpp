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
  join,
  left_join,
  look_up
};

struct step {
  step_kind kind = step_kind::read;
  /// Indexes of earlier steps.
  std::size_t left = 0;
  std::size_t right = 0;
  std::int64_t salt = 0;
};

struct event {
  std::int64_t time_ms = 0;
  std::string key;
  std::int64_t value = 0;

  friend auto operator<=>(const event&, const event&) = default;
};
using events = std::vector<event>;

/// The first steps read the inputs. `look_up` joins with the versions of the last one, after a change of its keys.
inline constexpr std::size_t inputs = 3;
inline constexpr std::int64_t window_ms = 3'000;
/// Of sessions and joins.
inline constexpr std::int64_t gap_ms = 400;
/// The test gives its later records this value, so a filter behind an input falls silent.
inline constexpr std::int64_t filtered_value = 100;

[[nodiscard]] bool passes(std::int64_t value, std::int64_t salt);
[[nodiscard]] std::vector<step> make_steps(std::uint64_t seed);
[[nodiscard]] std::string describe(const std::vector<step>& steps);
/// The records of each step, from those of the inputs.
[[nodiscard]] std::vector<events> compute_streams(const std::vector<step>& steps, std::vector<events> streams);

}  // namespace moldau::timed_model
