#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"

/// The logical types of Connect and Debezium. Only a schema gives a number a unit. Errors are `bad_data`.
namespace moldau::values {

enum class logical_kind : std::uint8_t {
  none,
  /// Connect's Decimal, or Debezium's VariableScaleDecimal, in which each value has its own scale.
  decimal,
  date,
  /// A time of day without a zone. MySQL's can be negative or exceed a day.
  time,
  /// A date and a time without a zone.
  local_timestamp,
  /// A point in time.
  instant,
  duration,
  /// A string that holds JSON.
  json,
  uuid,
};

struct logical_type {
  logical_kind kind = logical_kind::none;
  /// The most digits that a time has after its seconds: 3, 6 or 9. Times that are written as text have 9.
  int fraction_digits = 0;
};

/// A schema's parameter that makes one of Debezium's timestamps an instant, as Avro's `timestamp-micros` is.
inline constexpr std::string_view utc_parameter = "moldau.utc";

/// `type` may be none.
[[nodiscard]] logical_type logical_type_of(const connect::schema& type);

/// The time since 1970, or since midnight for a time of day.
struct exact_time {
  /// Rounded down.
  std::int64_t seconds = 0;
  std::int32_t nanoseconds = 0;
  /// 1 or -1 for PostgreSQL's infinities; the other members are then 0.
  int infinity = 0;

  /// The count of units with that many digits: 6 gives microseconds. Nothing if it is inexact, infinite or too large.
  [[nodiscard]] std::optional<std::int64_t> count(int fraction_digits) const;

  friend bool operator==(const exact_time&, const exact_time&) = default;
};

/// Reads a date (as its midnight), a time, a timestamp or a duration. `from` isn't null.
[[nodiscard]] result<exact_time> read_time(logical_type type, const connect::value& from);

/// ISO 8601 with 0, 3, 6 or 9 digits after the seconds. Only an instant ends with "Z". A duration looks like a time.
[[nodiscard]] std::string time_text(logical_kind kind, const exact_time& time);

/// Reads either kind of decimal as a value of the kind `decimal`. `from` isn't null.
[[nodiscard]] result<connect::value> read_decimal(const connect::value& from);

/// The value as people read it, without a need for its schema: structures become maps, dates and times become ISO 8601
/// text, and decimals become numbers. A part that isn't valid for its type stays as it is.
[[nodiscard]] connect::value to_readable(const connect::schema& type, const connect::value& from);

}  // namespace moldau::values
