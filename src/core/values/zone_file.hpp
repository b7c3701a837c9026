#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"

namespace moldau::values {

/// The offsets from UTC in one file of the time zone database (TZif, RFC 8536).
struct zone_file {
  /// The instants at which the offset changes, ascending.
  std::vector<std::int64_t> transitions_s;
  /// The offset before each transition, and then the one after the last.
  std::vector<std::int32_t> offsets_s;
  /// The POSIX rule for all times after the last transition; may be empty.
  std::string footer;
};

/// Nothing if the content is damaged, is of version 1, or counts leap seconds.
[[nodiscard]] std::optional<zone_file> parse_zone_file(std::string_view content);

/// Reads a zone such as "Europe/Berlin" from the folder $TZDIR, or else from /usr/share/zoneinfo, as the C library
/// does. Errors: there is no such zone, or its file can't be used.
[[nodiscard]] result<zone_file> read_zone_file(const std::string& name);

}  // namespace moldau::values
