#include "times.hpp"

#include <array>
#include <optional>
#include <string_view>

#include "core/values/calendar.hpp"
#include "moldau/connect/connector.hpp"
#include "numbers.hpp"

namespace moldau::connectors::clickhouse {
namespace {

using connect::bad_data;
using connect::value;
using connect::value_kind;

constexpr std::int64_t seconds_per_day = 86'400;
constexpr std::array<std::int64_t, 10> powers_of_ten = {1,       10,        100,        1000,        10'000,
                                                        100'000, 1'000'000, 10'000'000, 100'000'000, 1'000'000'000};

struct instant {
  std::int64_t seconds = 0;
  std::int64_t nanoseconds = 0;
};

/// Reads ISO 8601 from left to right, and remembers any mistake.
struct iso_reader {
  std::string_view rest;
  bool is_valid = true;

  bool skip(char wanted) {
    const bool is_there = rest.starts_with(wanted);
    if (is_there) rest.remove_prefix(1);
    return is_there;
  }
  void expect(char wanted) { is_valid = skip(wanted) && is_valid; }
  [[nodiscard]] bool has_digit() const { return !rest.empty() && rest[0] >= '0' && rest[0] <= '9'; }
  std::int64_t digits(int count, std::int64_t most) {
    std::int64_t number = 0;
    for (; count > 0 && has_digit(); --count, rest.remove_prefix(1)) number = number * 10 + (rest[0] - '0');
    is_valid = is_valid && count == 0 && number <= most;
    return number;
  }
  std::int64_t days() {
    values::civil_date date{.year = digits(4, 9999)};
    expect('-');
    date.month = static_cast<unsigned>(digits(2, 12));
    expect('-');
    date.day = static_cast<unsigned>(digits(2, 31));
    const std::int64_t out = values::to_days(date.year, date.month, date.day);
    is_valid = is_valid && values::to_civil(out) == date;
    return out;
  }
  instant time_of_day() {
    instant out{.seconds = digits(2, 23) * 3600};
    expect(':');
    out.seconds += digits(2, 59) * 60;
    if (skip(':')) out.seconds += digits(2, 59);
    if (!skip('.')) return out;
    for (std::int64_t unit = 100'000'000; has_digit(); unit /= 10)
      out.nanoseconds += unit * digits(1, unit > 0 ? 9 : 0);
    return out;
  }
  std::optional<std::int64_t> offset_seconds() {
    if (skip('Z') || skip('z')) return 0;
    const bool is_west = skip('-');
    if (!is_west && !skip('+')) return std::nullopt;
    std::int64_t out = digits(2, 18) * 3600;
    if (skip(':') || has_digit()) out += digits(2, 59) * 60;
    return is_west ? -out : out;
  }
};

result<instant> parse_instant(const column_type& type, std::string_view text) {
  iso_reader in{text};
  instant out;
  std::optional<std::int64_t> offset;
  if (type.kind == type_kind::time) {
    out = in.time_of_day();
  } else {
    const std::int64_t days = in.days();
    if (in.skip('T') || in.skip(' ')) out = in.time_of_day();
    out.seconds += days * seconds_per_day;
    offset = in.offset_seconds();
  }
  if (!in.is_valid || !in.rest.empty()) return bad_data("it is not a date or time in ISO 8601 format");
  if (offset || type.kind != type_kind::date_time) {
    out.seconds -= offset.value_or(0);
    return out;
  }
  const std::int64_t local_us = out.seconds * 1'000'000;
  const std::int64_t later_us = type.zone.to_utc_us(local_us);
  // ClickHouse takes the earlier instant when a local time occurs twice.
  const std::int64_t earlier_us = local_us - type.zone.offset_s(later_us - seconds_per_day * 1'000'000) * 1'000'000;
  for (const std::int64_t utc_us : {earlier_us, later_us}) {
    if (type.zone.to_local_us(utc_us) == local_us) return instant{utc_us / 1'000'000, out.nanoseconds};
  }
  return bad_data("this local time doesn't exist in " + type.zone.name());
}

result<std::int64_t> ticks_at(const column_type& type, instant when) {
  if (type.kind == type_kind::date) {
    if (when.seconds % seconds_per_day != 0 || when.nanoseconds != 0) return bad_data("its time of day would be lost");
    return when.seconds / seconds_per_day;
  }
  const std::int64_t tick_ns = powers_of_ten[static_cast<std::size_t>(9 - type.scale)];
  if (when.nanoseconds % tick_ns != 0)
    return bad_data("fractions of a second would be lost. Give the column more digits");
  std::int64_t ticks = 0;
  if (__builtin_mul_overflow(when.seconds, powers_of_ten[static_cast<std::size_t>(type.scale)], &ticks) ||
      __builtin_add_overflow(ticks, when.nanoseconds / tick_ns, &ticks)) {
    return bad_data("it is out of range");
  }
  return ticks;
}

result<std::int64_t> ticks_of_number(const column_type& type, const value& from) {
  const bool has_fraction = from.kind() == value_kind::float32 || from.kind() == value_kind::float64 ||
                            (from.kind() == value_kind::decimal && from.scale() > 0) || from.text().contains('.');
  const auto ticks = scaled_integer(from, has_fraction ? type.scale : 0);
  if (!ticks) return bad_data("digits would be lost, or it is not a time");
  // Today's time in a unit that is ten or more times too coarse falls before 1976, as do days and dates like 20260301.
  const std::int64_t suspect_until =
      values::to_days(1976, 1, 1) * seconds_per_day * powers_of_ten[static_cast<std::size_t>(type.scale)];
  if (type.kind == type_kind::date_time && !has_fraction && *ticks > 0 && *ticks < suspect_until) {
    return bad_data(
        "a whole number counts in the column's unit, which would give a time from 1970 to 1975. "
        "If that is meant, send it as a timestamp or in ISO 8601 format");
  }
  return *ticks;
}

result<std::int64_t> unchecked_ticks_of(const column_type& type, const value& from) {
  const bool is_time_column = type.kind == type_kind::time;
  if (from.kind() == value_kind::date && !is_time_column) return ticks_at(type, {from.integer() * seconds_per_day});
  if (from.kind() == (is_time_column ? value_kind::time : value_kind::timestamp)) {
    return ticks_at(type,
                    {values::floor_div(from.integer(), 1000), values::floor_mod(from.integer(), 1000) * 1'000'000});
  }
  if (from.text().find_first_not_of("0123456789.", 1) == std::string_view::npos) return ticks_of_number(type, from);
  MOLDAU_TRY_ASSIGN(const instant when, parse_instant(type, from.text()));
  return ticks_at(type, when);
}

bool is_in_range(const column_type& type, std::int64_t ticks) {
  const std::int64_t seconds = values::floor_div(ticks, powers_of_ten[static_cast<std::size_t>(type.scale)]);
  if (type.kind == type_kind::time) return seconds > -3'600'000 && seconds < 3'600'000;
  if (type.size == 2) return ticks >= 0 && ticks <= UINT16_MAX;
  if (type.kind == type_kind::date_time && type.size == 4) return ticks >= 0 && ticks <= std::int64_t{UINT32_MAX};
  const std::int64_t days = type.kind == type_kind::date ? ticks : values::floor_div(seconds, seconds_per_day);
  return days >= first_day && days <= last_day;
}

}  // namespace

result<std::int64_t> ticks_of(const column_type& type, const value& from) {
  MOLDAU_TRY_ASSIGN(const std::int64_t ticks, unchecked_ticks_of(type, from));
  if (!is_in_range(type, ticks)) return bad_data("it is out of range");
  return ticks;
}

}  // namespace moldau::connectors::clickhouse
