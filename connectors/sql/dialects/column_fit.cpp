#include "sql/dialects/column_fit.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <limits>

#include "core/values/json.hpp"
#include "core/values/padded_decimals.hpp"
#include "core/values/written_numbers.hpp"
#include "moldau/connect/decimal.hpp"
#include "sql/dialects/time_texts.hpp"
#include "sql/dialects/value_text.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// Bounds the work for a number such as "1e99999". PostgreSQL's numeric columns have up to 1000 digits.
constexpr std::size_t longest_number_text = 2000;

bool is_float(const value& one) {
  return one.kind() == value_kind::float32 || one.kind() == value_kind::float64;
}

bool is_time_kind(const value& one) {
  return one.kind() == value_kind::date || one.kind() == value_kind::time || one.kind() == value_kind::timestamp;
}

/// A decimal number as its sign, significant digits and exponent, so that equal numbers compare equal.
struct normal_number {
  bool is_negative = false;
  std::string digits;
  /// The number is digits * 10^exponent.
  std::int64_t exponent = 0;

  friend bool operator==(const normal_number&, const normal_number&) = default;
};

std::optional<normal_number> normalize_number(std::string_view text) {
  normal_number out;
  text = connect::detail::trim(text);
  out.is_negative = text.starts_with('-');
  if (out.is_negative || text.starts_with('+')) text.remove_prefix(1);
  if (const auto at = text.find_first_of("eE"); at != std::string_view::npos) {
    const auto exponent = connect::detail::parse<std::int32_t>(text.substr(at + 1));
    if (!exponent) return std::nullopt;
    out.exponent = *exponent;
    text = text.substr(0, at);
  }
  out.digits = text;
  if (const auto point = text.find('.'); point != std::string_view::npos) {
    out.digits.erase(point, 1);
    out.exponent -= static_cast<std::int64_t>(text.size() - point - 1);
  }
  if (out.digits.empty() || out.digits.find_first_not_of("0123456789") != std::string::npos) return std::nullopt;
  out.digits.erase(0, out.digits.find_first_not_of('0'));
  if (out.digits.empty()) return normal_number();
  for (; out.digits.back() == '0'; ++out.exponent) out.digits.pop_back();
  return out;
}

/// The number without an exponent, which integer columns don't accept. Nothing if it is absurdly long.
std::optional<std::string> plain_text(const normal_number& number) {
  if (number.digits.empty()) return "0";
  const auto zeros = static_cast<std::size_t>(std::abs(number.exponent));
  if (zeros > longest_number_text) return std::nullopt;
  std::string out = number.digits;
  if (number.exponent >= 0) {
    out.append(zeros, '0');
  } else {
    if (out.size() <= zeros) out.insert(0, zeros + 1 - out.size(), '0');
    out.insert(out.size() - zeros, ".");
  }
  return number.is_negative ? "-" + out : out;
}

template <typename Float>
result<value> fit_float(const value& one, std::string_view digits, const column& into, bool may_round) {
  if (const auto same = same_float<Float>(digits)) return value(static_cast<double>(*same));
  // The shortest text of a double can differ from its exact value, which a float may still hold.
  const auto nearest = connect::detail::parse<Float>(digits);
  if (!nearest) return refuse_value(into, "a number of this magnitude");
  if (may_round || (is_float(one) && static_cast<double>(*nearest) == one.number())) {
    return value(static_cast<double>(*nearest));
  }
  return refuse_rounding(into);
}

/// PostgreSQL drops every comma of an amount, so "1,50" would become 150.
bool has_ambiguous_comma(std::string_view amount) {
  const auto comma = amount.rfind(',');
  if (comma == std::string_view::npos) return false;
  const std::string_view rest = amount.substr(comma + 1);
  const bool has_three_digits = rest.substr(0, rest.find_first_not_of("0123456789")).size() == 3;
  return !has_three_digits || (!rest.contains('.') && !amount.contains('$'));
}

/// The significant digits after the first point from `text[from]` on.
std::int32_t digits_after_point(std::string_view text, std::size_t from) {
  const auto point = text.find('.', from);
  if (point == std::string_view::npos) return 0;
  std::string_view digits = text.substr(point + 1);
  digits = digits.substr(0, digits.find_first_not_of("0123456789"));
  return static_cast<std::int32_t>(digits.find_last_not_of('0') + 1);
}

result<value> fit_number(const value& one, const column& into, bool may_round) {
  const bool is_float_column = into.type == column_type::float32 || into.type == column_type::float64;
  if (is_time_kind(one)) return refuse_value(into, "a date or time");
  if (!is_float_column && one.kind() >= value_kind::boolean && one.kind() <= value_kind::int64 && into.scale >= 0)
    return one;
  // A column of doubles holds every double, and the check by digits below is the costliest part of a row.
  if (one.kind() == value_kind::float64 && into.type == column_type::float64 && into.precision == 0 &&
      std::isnormal(one.number())) {
    return value(one.number());
  }
  const auto digits = number_text(is_float_column && one.kind() == value_kind::float64 ? value(one.number()) : one);
  if (!digits && into.declared == "money" && has_ambiguous_comma(one.text())) {
    return refuse_value(into, "an amount whose comma may be a decimal point");
  }
  if (!digits && into.declared == "money" && !may_round && digits_after_point(one.text(), 0) > into.scale) {
    return refuse_rounding(into);
  }
  // The database judges NaN, "true", "$1.50" and the like.
  if (!digits) return one;
  const normal_number number = normalize_number(*digits).value_or(normal_number());
  const bool has_scale = into.precision > 0 || (!is_float_column && into.type != column_type::numeric);
  const bool loses_digits = has_scale && !number.digits.empty() && -number.exponent > into.scale;
  if (loses_digits && !may_round) return refuse_rounding(into);
  if (is_float_column && into.declared != "money") {
    return into.type == column_type::float32 ? fit_float<float>(one, *digits, into, may_round)
                                             : fit_float<double>(one, *digits, into, may_round);
  }
  // A numeric without a size keeps the trailing zeros of "12.50".
  if (!has_scale) return value(*digits);
  if (loses_digits && into.scale == 0) {
    // PostgreSQL's integer columns refuse a fraction in text.
    normal_number whole = number;
    const auto dropped = static_cast<std::size_t>(-number.exponent);
    const bool rounds_up = dropped <= whole.digits.size() && whole.digits[whole.digits.size() - dropped] >= '5';
    whole.digits.resize(whole.digits.size() - std::min(dropped, whole.digits.size()));
    const auto magnitude = connect::detail::parse<std::int64_t>("0" + whole.digits);
    if (magnitude && whole.digits.size() < 19)
      return value((*magnitude + (rounds_up ? 1 : 0)) * (number.is_negative ? -1 : 1));
  }
  const auto plain = plain_text(number);
  if (!plain) return refuse_value(into, "a number of this magnitude");
  return value(*plain);
}

/// The significant digits after the seconds of a time in text.
std::int32_t fraction_digits(std::string_view text) {
  return digits_after_point(text, std::min(text.find(':'), text.size()));
}

std::int32_t fraction_digits_of_ms(std::int64_t ms) {
  if (ms % 1000 == 0) return 0;
  if (ms % 100 == 0) return 1;
  return ms % 10 == 0 ? 2 : 3;
}

std::unexpected<error> refuse_time_text(const column& into) {
  return refuse_value(into,
                      "this text, which is ambiguous or no valid date or time; use ISO 8601, or give "
                      "TimestampConverter its format");
}

/// Whether a text that `parse_timestamp_us` can't read has one meaning for the database.
bool is_special_time_text(std::string_view text, const column& into) {
  const std::string word = lower_case(text);
  if (word == "infinity" || word == "+infinity" || word == "-infinity" || word == "epoch") return true;
  if (text.starts_with("0000-00-00")) return true;
  const auto blank = text.rfind(' ');
  if (blank == std::string_view::npos || !parse_timestamp_us(text.substr(0, blank))) return false;
  // An era, or a region such as Europe/Berlin, which a column without a zone would drop.
  return text.ends_with(" BC") || (into.has_zone && text.substr(blank).contains('/'));
}

result<value> fit_time(const value& one, const column& into, bool may_round) {
  const bool is_text = one.kind() == value_kind::string;
  if (is_text && !parse_time_us(one.text()) && !parse_timestamp_us(one.text())) {
    const auto iso = to_iso_time(one.text());
    if (!iso || !parse_time_us(*iso)) return refuse_time_text(into);
    return fit_time(value(*iso), into, may_round);
  }
  if (!is_text && one.kind() != value_kind::time) return refuse_value(into, "a value that is no time of day");
  const std::int32_t digits = is_text ? fraction_digits(one.text()) : fraction_digits_of_ms(one.integer());
  if (digits > into.scale && !may_round) return refuse_rounding(into);
  // A time of day is UTC in records, and the session's zone would be assumed without an offset.
  if (!is_text && into.has_zone) return value(time_text(one.integer() * 1000, 3) + "+00");
  if (is_text && !may_round && parse_timestamp_us(one.text())) return refuse_rounding(into);
  if (const std::string_view text = one.text(); is_text && !may_round && !into.has_zone) {
    const auto sign = text.find_first_of("+-", 1);
    const bool has_offset = sign != std::string_view::npos && text.find_first_not_of("0:", sign + 1) < text.size();
    if (has_offset) return refuse_value(into, "a time with an offset from UTC, which the database would drop");
  }
  return one;
}

/// For date and timestamp columns.
result<value> fit_instant(const database& in, const value& one, const column& into, bool may_round) {
  std::optional<std::int64_t> us;
  std::int32_t digits = 0;
  bool is_instant = true;
  if (one.kind() == value_kind::string) {
    us = parse_timestamp_us(one.text(), &is_instant);
    if (!us) {
      if (is_special_time_text(one.text(), into)) return one;
      const auto iso = to_iso_timestamp(one.text());
      if (!iso || !parse_timestamp_us(*iso)) return refuse_time_text(into);
      return fit_instant(in, value(*iso), into, may_round);
    }
    digits = fraction_digits(one.text());
  } else if (one.kind() == value_kind::timestamp) {
    us = microseconds_from_ms(one.integer());
    if (us && is_infinite(*us)) return in.time_parameter(*us, into);
    digits = fraction_digits_of_ms(one.integer());
  } else if (one.kind() == value_kind::date) {
    return one;
  } else {
    return refuse_value(into,
                        "a number or a time of day; convert numbers with TimestampConverter or timestamp.fields.list");
  }
  if (!us) return refuse_value(into, "a time this far from 1970");
  if (into.type == column_type::date) {
    // Midnight in UTC is the usual form of a date as a timestamp.
    const std::int64_t local_us = is_instant && *us % us_per_day != 0 ? in.zone().to_local_us(*us) : *us;
    if (local_us % us_per_day != 0 && !may_round) return refuse_rounding(into);
    return in.time_parameter(local_us, into);
  }
  if (digits > into.scale && !may_round) return refuse_rounding(into);
  if (!is_instant && !into.has_zone) return value(timestamp_text(*us));
  return in.time_parameter(is_instant ? *us : in.zone().to_utc_us(*us), into);
}

result<value> fit_text(const value& one, const column& into) {
  if (values::has_notation(one)) return fit_text(values::written_text(one), into);
  if (one.kind() == value_kind::boolean && into.precision != 1) return value(one.boolean() ? "true" : "false");
  const std::string_view text = one.text();
  const auto limit = static_cast<std::size_t>(into.precision);
  // Databases refuse longer text, unless the excess is white space, which they cut off.
  const auto is_first_byte = [](char byte) { return (static_cast<unsigned char>(byte) & 0xc0U) != 0x80U; };
  if (limit > 0 && text.size() > limit &&
      static_cast<std::size_t>(std::ranges::count_if(text, is_first_byte)) > limit) {
    return refuse_value(into, "a text of more than " + std::to_string(limit) + " characters");
  }
  return one;
}

}  // namespace

std::unexpected<error> refuse_value(const column& into, std::string_view what) {
  std::string type = into.declared;
  if (into.type == column_type::numeric && into.precision > 0 && !type.contains('(')) {
    type += "(" + std::to_string(into.precision) + "," + std::to_string(into.scale) + ")";
  }
  return fail(row_refused, "The column " + into.name + " (" + type + ") can't hold " + std::string(what));
}

std::unexpected<error> refuse_rounding(const column& into) {
  return refuse_value(into, "the value without rounding it; change the column's type, or set allow.rounding=true");
}

result<std::string> bit_column_bytes(const value& one, const column& into) {
  std::string out(as_text(one.bytes()));
  if (one.kind() != value_kind::bytes) {
    const auto number = whole_number(number_text(one).value_or(""));
    if (!number) return refuse_value(into, "a value that is no whole number");
    // The source reads BIT(8) as an int8 and BIT(64) as an int64, so the highest bit is their sign.
    const bool is_byte = into.bits == 8 && *number < 0 && *number >= -128;
    if (*number < 0 && !is_byte && into.bits != 64) return refuse_value(into, "a negative number");
    out.clear();
    for (int shift = is_byte ? 0 : 56; shift >= 0; shift -= 8) out.push_back(static_cast<char>(*number >> shift));
  }
  const auto size = static_cast<std::size_t>(into.bits + 7) / 8;
  out.erase(0, out.find_first_not_of('\0'));
  if (out.size() < size) out.insert(0, size - out.size(), '\0');
  if (out.size() > size || static_cast<unsigned char>(out[0]) >> ((into.bits - 1) % 8 + 1) != 0) {
    return refuse_value(into, "more than " + std::to_string(into.bits) + " bits");
  }
  return out;
}

bool is_nested(const value& one) {
  return one.kind() == value_kind::array || one.kind() == value_kind::map || one.kind() == value_kind::structure;
}

result<value> nested_as_json(const value& one) {
  std::string out;
  MOLDAU_TRY(values::append_json(out, one));
  return value(out);
}

std::optional<std::string> number_text(const value& one) {
  if (one.kind() == value_kind::string) {
    if (!normalize_number(one.text())) return std::nullopt;
    return std::string(connect::detail::trim(one.text()));
  }
  const bool is_number =
      (one.kind() >= value_kind::boolean && one.kind() <= value_kind::float64) || one.kind() == value_kind::decimal;
  if (!is_number || !std::isfinite(one.number())) return std::nullopt;
  if (one.kind() == value_kind::float64 && values::has_notation(one)) return values::written_text(one);
  std::string out;
  append_value_text(out, one, time_zone());
  return out;
}

std::optional<std::int64_t> whole_number(std::string_view digits) {
  const auto number = normalize_number(digits);
  if (!number || number->exponent < 0 || number->exponent > 19) return std::nullopt;
  return connect::detail::parse<std::int64_t>(plain_text(*number).value_or(""));
}

template <typename Float>
std::optional<Float> same_float(std::string_view digits) {
  const auto nearest = connect::detail::parse<Float>(digits);
  const auto wanted = normalize_number(digits);
  if (!nearest || !wanted) return std::nullopt;
  // A double has up to 767 significant digits.
  char text[800];
  const auto is_wanted = [&](std::to_chars_result made) { return normalize_number({text, made.ptr}) == wanted; };
  const auto with_digits = [&](int count) {
    return std::to_chars(text, text + sizeof text, *nearest, std::chars_format::scientific, count - 1);
  };
  if (is_wanted(std::to_chars(text, text + sizeof text, *nearest, std::chars_format::scientific))) return nearest;
  // Many programs write a double with 17 digits, rounded or cut off, although fewer would identify it.
  constexpr int double_digits = std::numeric_limits<double>::max_digits10;
  if (is_wanted(with_digits(double_digits))) return nearest;
  const auto exact = normalize_number({text, with_digits(771).ptr});
  if (exact == wanted) return nearest;
  if (exact && wanted->digits.size() == double_digits && wanted->exponent < 0 &&
      exact->digits.starts_with(wanted->digits)) {
    return nearest;
  }
  return std::nullopt;
}
template std::optional<float> same_float<float>(std::string_view);
template std::optional<double> same_float<double>(std::string_view);

result<value> fit_to_column(const database& in, const value& one, const column& into, bool may_round) {
  if (one.is_null()) return one;
  if (into.type == column_type::numeric && one.kind() == value_kind::decimal) {
    const value shorter = values::remove_decimal_padding(one);
    if (shorter.scale() != one.scale()) return fit_to_column(in, shorter, into, may_round);
  }
  if (one.kind() == value_kind::timestamp && !microseconds_from_ms(one.integer())) {
    return refuse_value(into, "a time this far from 1970");
  }
  if (is_nested(one)) {
    if (into.type != column_type::text) return refuse_value(into, "an array, map or structure");
    MOLDAU_TRY_ASSIGN(const value json, nested_as_json(one));
    return fit_text(json, into);
  }
  switch (into.type) {
    case column_type::text:
      return fit_text(one, into);
    case column_type::bytes:
      // As text, PostgreSQL would interpret backslashes.
      if (one.kind() == value_kind::string || one.kind() == value_kind::bytes) return value::bytes(one.bytes());
      return refuse_value(into, "a value that is neither bytes nor text");
    case column_type::unsupported:
      return one;
    default:
      break;
  }
  // PostgreSQL would take them for the type's binary form.
  if (one.kind() == value_kind::bytes) return refuse_value(into, "bytes");
  // Only PostgreSQL has a real boolean; SQLite's columns take any value.
  if (into.declared == "bool" && in.has_time_types() && one.kind() >= value_kind::int8 &&
      one.kind() <= value_kind::int64 && one.integer() != 0 && one.integer() != 1) {
    return refuse_value(into, std::to_string(one.integer()) + "; make it a number with ALTER TABLE ... ALTER " +
                                  in.quoted(std::string_view(into.name)) + " TYPE integer USING " +
                                  in.quoted(std::string_view(into.name)) + "::int");
  }
  if (into.type == column_type::time) return fit_time(one, into, may_round);
  if (into.type == column_type::date || into.type == column_type::timestamp)
    return fit_instant(in, one, into, may_round);
  return fit_number(one, into, may_round);
}

}  // namespace moldau::connectors::sql
