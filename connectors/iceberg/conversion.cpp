#include "conversion.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <limits>
#include <utility>

#include "common/padded_number.hpp"
#include "common/sql/times.hpp"
#include "core/values/base64.hpp"
#include "core/values/java_text.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "core/values/padded_decimals.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::connectors::iceberg {
namespace {

/// The years 1 to 9999. A bare number outside of them is probably in another unit.
constexpr std::int64_t first_plain_ms = -62'135'596'800'000;
constexpr std::int64_t last_plain_ms = 253'402'300'799'999;

bool is_whole_number(const value& one) {
  return one.kind() >= value_kind::int8 && one.kind() <= value_kind::int64;
}

bool is_float(const value& one) {
  return one.kind() == value_kind::float32 || one.kind() == value_kind::float64;
}

std::optional<int128> unscaled_of(const value& decimal) {
  const bytes_view bytes = decimal.bytes();
  int128 out = !bytes.empty() && (bytes[0] & std::byte{0x80}) != std::byte{0} ? -1 : 0;
  for (const std::byte one : bytes) {
    if ((out >> 119) != 0 && (out >> 119) != -1) return std::nullopt;
    out = out * 256 + std::to_integer<int>(one);
  }
  return out;
}

/// A number, or a text of one, times 10 to the `scale`.
std::optional<int128> scaled_number(const value& one, std::int32_t scale) {
  if (is_whole_number(one) && scale == 0) return one.integer();
  if (one.kind() == value_kind::decimal && one.scale() == scale) return unscaled_of(one);
  const bool is_text = one.kind() == value_kind::string;
  // "7.0", "7e0" and "-0" would become the same integer as another text.
  if (is_text && scale == 0 && (one.text().find_first_of(".eE") != std::string_view::npos || one.text() == "-0")) {
    return std::nullopt;
  }
  if (!is_text && !is_whole_number(one) && !is_float(one) && one.kind() != value_kind::decimal) return std::nullopt;
  const auto parsed = connect::parse_decimal(is_text ? std::string(one.text()) : values::java_text(one), scale);
  return parsed ? unscaled_of(*parsed) : std::nullopt;
}

std::optional<double> exact_double(const value& one) {
  if (is_float(one)) return one.number();
  if (is_whole_number(one)) {
    return static_cast<int128>(one.number()) == one.integer() ? std::optional(one.number()) : std::nullopt;
  }
  if (one.kind() != value_kind::string && one.kind() != value_kind::decimal) return std::nullopt;
  const std::string text = one.kind() == value_kind::string ? std::string(one.text()) : values::java_decimal(one);
  if (text == "NaN" || text == "Infinity" || text == "-Infinity") return connect::detail::parse<double>(text);
  // The JSON reader gives a float64 only if that changes no digit.
  const auto parsed = values::parse_json(text);
  return parsed && (is_float(*parsed) || is_whole_number(*parsed)) ? exact_double(*parsed) : std::nullopt;
}

/// 0.1 is accepted too: the nearest float has the same shortest text.
bool fits_float(double number) {
  if (!std::isfinite(number)) return true;
  if (std::abs(number) > 3.4028235e38) return false;
  const auto narrow = static_cast<float>(number);
  return narrow == number || connect::detail::parse<double>(values::java_float(narrow)) == number;
}

bool has_digits_below_microseconds(std::string_view text) {
  const std::size_t point = text.find('.');
  if (point == std::string_view::npos) return false;
  const std::string_view fraction = text.substr(point + 1, text.find_first_not_of("0123456789", point + 1) - point - 1);
  return fraction.find_first_not_of('0', 6) != std::string_view::npos;
}

std::optional<std::int64_t> time_from_text(type_kind kind, std::string_view text) {
  // Iceberg has no leap seconds.
  if (has_digits_below_microseconds(text) || text.contains(":60")) return std::nullopt;
  if (kind == type_kind::time) return sql::parse_time_us(text);
  // ISO 8601 gives years above 9999 a sign.
  if (text.starts_with('+') && !text.starts_with("+-")) text.remove_prefix(1);
  if (kind != type_kind::date) return sql::parse_timestamp_us(text);
  // Debezium's IsoDate ends with a Z.
  if (text.ends_with('Z')) text.remove_suffix(1);
  return sql::parse_date(text);
}

std::optional<std::int64_t> time_from_number(type_kind kind, const schema& type, const value& one) {
  const bool is_instant = kind == type_kind::timestamp || kind == type_kind::timestamptz;
  const std::int64_t number = one.integer();
  if (!is_whole_number(one)) {
    const value_kind own = kind == type_kind::date ? value_kind::date : value_kind::time;
    if (one.kind() != (is_instant ? value_kind::timestamp : own)) return std::nullopt;
  } else if (const auto named = logical_column_kind(type)) {
    const bool are_instants = is_instant && (named == type_kind::timestamp || named == type_kind::timestamptz);
    if (named != kind && !are_instants) return std::nullopt;
    if (kind == type_kind::date) return number;
    const auto time = values::read_time(values::logical_type_of(type), value(number));
    return time ? time->count(6) : std::nullopt;
  } else if (type && type.name().starts_with("io.debezium.time.")) {
    // A year or a duration is no time in any unit.
    return std::nullopt;
  } else if (number < first_plain_ms || number > last_plain_ms) {
    return std::nullopt;
  }
  return kind == type_kind::date ? number : sql::microseconds_from_ms(number);
}

/// Days or microseconds. PostgreSQL's infinities, and times beyond one day, are out of range.
std::optional<std::int64_t> time_of(type_kind kind, const schema& type, const value& one) {
  const auto out =
      one.kind() == value_kind::string ? time_from_text(kind, one.text()) : time_from_number(kind, type, one);
  const std::int64_t limit = kind == type_kind::date ? sql::time_limit_us / sql::us_per_day : sql::time_limit_us;
  if (!out || *out < -limit || *out > limit) return std::nullopt;
  return kind == type_kind::time && (*out < 0 || *out >= sql::us_per_day) ? std::nullopt : out;
}

std::optional<std::string_view> text_of(const value& one, std::string& scratch) {
  if (one.kind() == value_kind::string) return connect::is_utf8(one.text()) ? std::optional(one.text()) : std::nullopt;
  if (one.kind() == value_kind::bytes || one.kind() > value_kind::decimal) return std::nullopt;
  scratch.clear();
  if (one.kind() == value_kind::decimal) return scratch = connect::decimal_text(values::remove_decimal_padding(one));
  if (is_float(one)) return scratch = values::java_text(one);
  if (!values::append_json(scratch, one)) return std::nullopt;
  return scratch;
}

std::optional<std::string> parse_uuid(std::string_view text) {
  if (text.size() != 36) return std::nullopt;
  std::string out;
  for (std::size_t at = 0; at < text.size(); at += 2) {
    if ((at == 8 || at == 13 || at == 18 || at == 23) && text[at++] != '-') return std::nullopt;
    unsigned char byte = 0;
    if (std::from_chars(&text[at], &text[at] + 2, byte, 16).ptr != &text[at] + 2) return std::nullopt;
    out.push_back(static_cast<char>(byte));
  }
  return out;
}

std::optional<std::string_view> bytes_of(const field& column, const value& one, std::string& scratch) {
  if (column.kind == type_kind::string) return text_of(one, scratch);
  std::string_view out = as_text(one.bytes());
  if (one.kind() == value_kind::string) {
    auto decoded = column.kind == type_kind::uuid ? parse_uuid(out) : values::from_base64(out);
    if (!decoded) return std::nullopt;
    out = scratch = *std::move(decoded);
  } else if (one.kind() != value_kind::bytes) {
    return std::nullopt;
  }
  return column.kind == type_kind::binary || std::ssize(out) == column.length ? std::optional(out) : std::nullopt;
}

std::optional<int128> integer_of(const field& column, const schema& type, const value& one) {
  if (column.kind == type_kind::boolean) {
    if (one.kind() == value_kind::boolean) return one.integer();
    return one.text() == "true" || one.text() == "false" ? std::optional<int128>(one.text() == "true") : std::nullopt;
  }
  if (column.kind >= type_kind::date && column.kind <= type_kind::timestamptz) return time_of(column.kind, type, one);
  const auto out = scaled_number(one, column.scale);
  if (!out) return out;
  if (column.kind == type_kind::decimal) return fits_precision(*out, column.precision) ? out : std::nullopt;
  const int128 limit = int128{1} << (column.kind == type_kind::int32 ? 31 : 63);
  return *out >= -limit && *out < limit ? out : std::nullopt;
}

bool is_time_column(const field& column) {
  return column.kind >= type_kind::date && column.kind <= type_kind::timestamptz;
}

/// Whether the column would take the value's digits or letters, but give them another meaning.
bool changes_meaning(const field& column, const schema& type, const value& one) {
  if (one.kind() == value_kind::string) {
    const bool is_number_column = column.kind == type_kind::decimal || column.is_floating() ||
                                  column.kind == type_kind::int32 || column.kind == type_kind::int64;
    // Only JSON without a schema has its bytes as base64.
    const bool is_bytes_column = column.kind == type_kind::binary || column.kind == type_kind::fixed;
    return is_number_column ? is_padded_number(one.text()) : is_bytes_column && type && type.name().empty();
  }
  if (!is_whole_number(one) || is_time_column(column)) return false;
  const values::logical_type logical = values::logical_type_of(type);
  if (logical.kind == values::logical_kind::duration) return column.kind == type_kind::string;
  // No time column holds nanoseconds, so a long may.
  return logical_column_kind(type) && (logical.fraction_digits != 9 || column.kind != type_kind::int64);
}

}  // namespace

bool is_number_without_unit(const field& column, const schema& type, const value& one) {
  return is_time_column(column) && is_whole_number(one) && !logical_column_kind(type);
}

value without_nanoseconds(const field& column, const schema& type, const value& one) {
  if (!is_time_column(column)) return one;
  if (one.kind() == value_kind::int64 && logical_column_kind(type) &&
      values::logical_type_of(type).fraction_digits == 9) {
    const std::int64_t number = one.integer();
    // The extremes stand for infinities.
    if (number < -INT64_MAX + 1000 || number == INT64_MAX) return one;
    return number - (number % 1000 + 1000) % 1000;
  }
  if (!has_digits_below_microseconds(one.text())) return one;
  std::string text(one.text());
  const std::size_t first = text.find('.') + 7;
  return text.erase(first, text.find_first_not_of("0123456789", first) - first);
}

std::optional<type_kind> logical_column_kind(const schema& type) {
  switch (values::logical_type_of(type).kind) {
    case values::logical_kind::date:
      return type_kind::date;
    case values::logical_kind::time:
      return type_kind::time;
    case values::logical_kind::local_timestamp:
      return type_kind::timestamp;
    case values::logical_kind::instant:
      return type_kind::timestamptz;
    case values::logical_kind::decimal:
      // No decimal of one scale holds all values of a VariableScaleDecimal.
      return type.type() == connect::schema_type::structure ? std::optional(type_kind::string) : std::nullopt;
    default:
      return std::nullopt;
  }
}

bool append_if_native(std::string& to, const field& column, const schema& type, const value& one) {
  // A schema's name may give a number a unit.
  const auto is_plain_integer = [&] { return is_whole_number(one) && (!type || type.name().empty()); };
  switch (column.kind) {
    case type_kind::boolean:
      if (one.kind() != value_kind::boolean) return false;
      to.push_back(one.boolean() ? '\1' : '\0');
      return true;
    case type_kind::int32:
      if (!is_plain_integer() || !std::in_range<std::int32_t>(one.integer())) return false;
      append_number(to, static_cast<std::int32_t>(one.integer()));
      return true;
    case type_kind::int64:
      if (!is_plain_integer()) return false;
      append_number(to, one.integer());
      return true;
    case type_kind::float64:
      if (!is_float(one)) return false;
      append_number(to, one.number());
      return true;
    case type_kind::timestamp:
    case type_kind::timestamptz:
      if (one.kind() != value_kind::timestamp && !is_plain_integer()) return false;
      if (one.integer() < first_plain_ms || one.integer() > last_plain_ms) return false;
      append_number(to, one.integer() * 1000);
      return true;
    case type_kind::string:
      if (one.kind() != value_kind::string || !connect::is_utf8(one.text())) return false;
      append_number(to, static_cast<std::uint32_t>(one.text().size()));
      to += one.text();
      return true;
    default:
      return false;
  }
}

std::optional<scalar> to_scalar(const field& column, const schema& type, const value& one, std::string& scratch) {
  if (one.kind() == value_kind::structure &&
      values::logical_type_of(one.type()).kind == values::logical_kind::decimal) {
    const auto number = values::read_decimal(one);
    return number ? to_scalar(column, {}, *number, scratch) : std::nullopt;
  }
  if (changes_meaning(column, type, one)) return std::nullopt;
  if (has_bytes(column.kind)) {
    const auto bytes = bytes_of(column, one, scratch);
    return bytes ? std::optional(scalar{.bytes = *bytes}) : std::nullopt;
  }
  if (column.is_floating()) {
    const auto real = exact_double(one);
    if (!real || (column.kind == type_kind::float32 && !fits_float(*real))) return std::nullopt;
    // A declared double is no float that JSON has widened, so its shortest text doesn't count.
    const bool is_double = type && one.kind() == value_kind::float64 && std::isfinite(*real);
    if (is_double && column.kind == type_kind::float32 && static_cast<float>(*real) != *real) return std::nullopt;
    return scalar{.real = *real};
  }
  const auto integer = integer_of(column, type, one);
  return integer ? std::optional(scalar{.integer = *integer}) : std::nullopt;
}

}  // namespace moldau::connectors::iceberg
