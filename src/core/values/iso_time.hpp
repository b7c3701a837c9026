#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

/// Times in ISO 8601. These run for each record, where `std::chrono::parse` is too slow.
namespace moldau::values {

struct iso_time {
  /// Milliseconds since 1970. A time without an offset counts as UTC.
  std::int64_t ms = 0;
  bool has_offset = false;
};

/// Reads "2026-01-31" or "2026-01-31T12[:00[:00[.123]]][Z|+01[:00]]", also with a blank for the T. Further decimals are
/// dropped. Returns nothing unless the whole text is such a time.
[[nodiscard]] std::optional<iso_time> parse_iso_time(std::string_view text);

/// "2026-01-31T11:00:00.500Z"
[[nodiscard]] std::string format_iso_time(std::int64_t ms);

}  // namespace moldau::values
