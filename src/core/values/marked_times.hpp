#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "core/values/logical_types.hpp"

/// Dates and timestamps in values without a schema, such as MongoDB's documents.
///
/// Such a time is ISO 8601 text, with its type in the value's reserved bytes. Transforms pass it on, a sink that
/// creates columns gives it the right one, and any other sink stores the text.
namespace moldau::values {

/// Returns the text with that type, if it is a date or a timestamp with at most microseconds. Any other value stays.
[[nodiscard]] inline connect::value mark_time(logical_kind kind, const connect::value& text) {
  using enum logical_kind;
  if (text.kind() != connect::value_kind::string || (kind != date && kind != local_timestamp && kind != instant)) {
    return text;
  }
  if (const auto time = read_time({kind, 9}, text); !time || !time->count(6)) return text;
  connect::abi::value raw = text.share();
  raw.reserved[0] = static_cast<std::uint8_t>(kind);
  return connect::value(raw);
}

[[nodiscard]] inline logical_kind marked_kind(const connect::value& one) {
  return one.kind() == connect::value_kind::string ? static_cast<logical_kind>(one.raw().reserved[0])
                                                   : logical_kind::none;
}

/// The schema that describes a marked time; none for other values.
[[nodiscard]] inline const connect::schema& marked_time_type(const connect::value& one) {
  const auto named = [](std::string_view name) { return connect::schema::string().named(name).optional(); };
  static const connect::schema none;
  static const connect::schema date = named("io.debezium.time.IsoDate");
  static const connect::schema local = named("io.debezium.time.IsoTimestamp");
  static const connect::schema instant = named("io.debezium.time.ZonedTimestamp");
  switch (marked_kind(one)) {
    case logical_kind::date:
      return date;
    case logical_kind::local_timestamp:
      return local;
    case logical_kind::instant:
      return instant;
    default:
      return none;
  }
}

/// The units of a marked time since 1970: 3 digits give milliseconds. Nothing for other values, or if it is inexact.
[[nodiscard]] inline std::optional<std::int64_t> count_marked_time(const connect::value& one, int fraction_digits) {
  if (marked_kind(one) == logical_kind::none) return std::nullopt;
  const auto time = read_time({marked_kind(one), 9}, one);
  return time ? time->count(fraction_digits) : std::nullopt;
}

}  // namespace moldau::values
