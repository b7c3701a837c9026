#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"

/// Reads and writes Connect's values as JSON. No number is rounded or wrapped on the way. Errors are `bad_data`.
namespace moldau::values {

/// The deepest nesting that is read or written; the same as in Kafka's JSON library.
inline constexpr int json_depth_max = 1000;

/// The kind that a number with a fraction or an exponent gets.
enum class json_fractions : std::uint8_t {
  /// A float64, or a decimal if a float64 would change any of its digits.
  float64,
  /// A decimal, except for -0.0.
  decimal,
};

/// Reads one JSON document. Objects become maps in the document's order, and the last of two equal names wins. Whole
/// numbers become int64, or decimals if they don't fit. Anything but white space after the document is an error.
[[nodiscard]] result<connect::value> parse_json(std::string_view text,
                                                json_fractions fractions = json_fractions::float64);

struct json_style {
  /// Write dates as milliseconds since 1970, like timestamps. Otherwise: as days.
  bool has_dates_in_ms = false;
  /// Write maps whose keys are all text as objects. Other maps are always lists of entries.
  bool has_compact_maps = true;
  /// Write an entry of such a list as [key, value], as JsonConverter does. Otherwise: {"key": ..., "value": ...}.
  bool has_entries_as_pairs = false;
  /// Write a structure's null fields with the default of their schema.
  bool writes_defaults = false;
  int depth_max = json_depth_max;
};

/// Appends any value: bytes as base64, decimals as numbers, floats as Java prints them, and NaN and the infinities as
/// the strings "NaN", "Infinity" and "-Infinity".
/// Errors: text that isn't UTF-8, or nesting deeper than `depth_max`. `to` is then as it was before.
[[nodiscard]] result<void> append_json(std::string& to, const connect::value& from, const json_style& style = {});

/// For values that identify something, such as source partitions: never fails, and different values give different
/// text. Bytes that aren't UTF-8 are copied as they are, and entries are pairs.
[[nodiscard]] std::string to_json(const connect::value& from);

/// Appends a name or a message as a string in quotes. Bytes that aren't UTF-8 become U+FFFD.
void append_json_string(std::string& to, std::string_view text);

/// The number of bytes at the front of `text` that need no escape in a JSON string.
[[nodiscard]] std::size_t plain_json_length(std::string_view text);

}  // namespace moldau::values
