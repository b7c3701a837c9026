#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "admin/cli/text/json_text.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"

namespace moldau::cli {

/// What the bytes of a key or a value are, as Java's serdes write them.
enum class record_type : std::uint8_t {
  string,
  int32,
  int64,
  floating,  ///< "double"
  hex,       ///< Anything, shown as its bytes.
  windowed,  ///< A text and its window's start: results of Streams.
  session,   ///< A text and its session's start and end.
};

/// Errors: `errc::invalid_argument` with the names that there are.
[[nodiscard]] result<record_type> record_type_of(std::string_view name);

/// Appends such bytes as people read them: `7`, `anna@2026-01-31T12:00:00.000Z`. Bytes that can't be that come out as
/// `0x…`, so that one odd record doesn't hide the others.
void append_as(std::string& to, record_type type, bytes_view bytes);

/// The same in JSON: numbers are numbers, windowed keys objects of key, start and end in ms.
[[nodiscard]] json json_as(record_type type, const std::optional<bytes_view>& bytes);

}  // namespace moldau::cli
