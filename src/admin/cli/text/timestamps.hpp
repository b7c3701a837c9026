#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "moldau/core/result.hpp"

namespace moldau::cli {

/// Milliseconds since 1970 from a number of them, "2026-01-31" or "2026-01-31T12[:00[:00[.123]]][Z|+01:00]".
/// A time without an offset is in UTC. Errors: `errc::invalid_argument`, also for a number that looks like a date
/// or like another unit. It warns of a number that is even smaller.
[[nodiscard]] result<std::int64_t> parse_timestamp(std::string_view text);
/// "2026-01-31T12:00:00.123Z"; "-" for a negative one.
[[nodiscard]] std::string show_timestamp(std::int64_t ms);

}  // namespace moldau::cli
