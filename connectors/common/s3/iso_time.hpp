#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace moldau::connectors::s3 {

/// Reads "2024-05-01T12:00:00.5+02:00" as milliseconds since 1970. Seconds and the time are optional; no offset is UTC.
[[nodiscard]] std::optional<std::int64_t> parse_iso_time(std::string_view text);

}  // namespace moldau::connectors::s3
