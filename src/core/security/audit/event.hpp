#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace moldau::security::audit {

enum class event_kind : unsigned char {
  login,
  denial,
  change,
  /// A change of a group's offsets by a client that isn't a member.
  offset_change,
  /// An allowed read or write of a topic.
  access,
  /// A start or a stop.
  node,
};

enum class outcome : unsigned char {
  success,
  failure,
  /// For lack of a permission.
  denied,
  /// The request timed out or got no response, so it may have taken effect.
  unknown,
};

[[nodiscard]] constexpr bool may_have_effect(outcome how) {
  return how == outcome::success || how == outcome::unknown;
}

/// The client of an event.
struct origin {
  /// "User:alice". Empty if it is unknown.
  std::string_view principal = {};
  std::string_view address = {};
  std::string_view listener = {};
};

/// Builds one event as a line of JSON. Any bytes may be given as text: those that aren't UTF-8 become U+FFFD.
///
/// An event that may have had an effect is never cut. Its long arrays continue on further lines, which repeat the
/// fields before the array and have a `"part"`. Other events are cut at the limits, and get `"truncated":true`.
///
///     line.text("resource", name).number("partitions", 3).open_array("replicas").number({}, 1).close();
class json_line {
 public:
  static constexpr std::size_t text_bytes_max = 4096;
  static constexpr std::size_t line_bytes_max = 64 * 1024;

  json_line(std::int64_t time_ms, std::string_view event);
  json_line(std::int64_t time_ms, event_kind kind, outcome how, const origin& from);

  // Keys are ignored inside an array.
  json_line& text(std::string_view key, std::optional<std::string_view> value);
  json_line& number(std::string_view key, std::int64_t value);
  json_line& flag(std::string_view key, bool value);
  json_line& open_array(std::string_view key);
  json_line& open_object(std::string_view key);
  json_line& close();

  /// With its line break.
  [[nodiscard]] std::string finish() &&;

 private:
  /// Returns false if the value is left out.
  bool begin_value(std::string_view key);
  json_line& open(std::string_view key, char opening, char closing);
  [[nodiscard]] bool is_in_outermost_array() const;
  void begin_next_part();

  std::string out_;
  /// The closing brackets that are due, innermost last; a space for a value that was left out.
  std::string closings_;
  bool may_truncate_ = true;
  bool is_truncated_ = false;
  /// The current line: its number, its start in `out_`, and its length up to the first item of the outermost array.
  int part_ = 1;
  std::size_t line_start_ = 0;
  std::size_t head_bytes_ = 0;
};

/// "2026-01-31T12:00:00.123Z"
[[nodiscard]] std::string format_time(std::int64_t time_ms);

}  // namespace moldau::security::audit
