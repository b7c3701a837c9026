#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace moldau::http_produce {

/// Milliseconds since 1970 from RFC 3339, such as "2026-01-31T12:00:00.5+01:00". Further decimals are dropped.
/// Nothing for any other text, and for an earlier time.
[[nodiscard]] std::optional<std::int64_t> parse_instant(std::string_view text);
/// "2026-01-31T11:00:00.500Z"
[[nodiscard]] std::string format_instant(std::int64_t ms);

}  // namespace moldau::http_produce
