#include "sql/dialects/sqlite_values.hpp"

#include <cmath>
#include <cstdlib>

#include "sql/dialects/column_fit.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

constexpr double julian_day_of_1970 = 2'440'587.5;
/// The year 9999. Larger floating-point numbers count from 1970, like integers.
constexpr double last_julian_day = 5'373'484.5;
constexpr std::int64_t day_ms = us_per_day / 1000;

/// https://www.sqlite.org/datatype3.html, 3.1. INTEGER converts as NUMERIC does.
enum class affinity : std::uint8_t { numeric, text, blob, real };

affinity affinity_of(const column& of) {
  const std::string type = lower_case(of.declared);
  if (type.contains("int")) return affinity::numeric;
  if (type.contains("char") || type.contains("clob") || type.contains("text")) return affinity::text;
  if (type.empty() || type == "any" || type.contains("blob")) return affinity::blob;
  if (type.contains("real") || type.contains("floa") || type.contains("doub")) return affinity::real;
  return affinity::numeric;
}

result<value> fit_sqlite_time(const sqlite_times& times, const value& one, const column& into, bool may_round) {
  const std::int64_t ms = one.integer() * (one.kind() == value_kind::date ? day_ms : 1);
  const std::int64_t unit_ms = times.writes_text ? (times.text_digits == 0 ? 1000 : 1) : times.unit_ms;
  if (ms % unit_ms != 0 && !may_round) return refuse_rounding(into);
  if (!times.writes_text) return value(floor_divide(ms, unit_ms));
  if (one.kind() == value_kind::date) return value(date_text(one.integer()));
  if (one.kind() == value_kind::time) return value(time_text(ms * 1000, times.text_digits));
  const auto us = microseconds_from_ms(ms);
  if (!us || is_infinite(*us)) return refuse_value(into, "a time this far from 1970");
  return value(timestamp_text(times.zone.to_local_us(*us), times.text_digits, times.separator));
}

}  // namespace

result<sqlite_times> sqlite_times::from(const access& to) {
  sqlite_times out{.zone = to.zone,
                   .unit_ms = to.url.parameter("date_precision") == "seconds" ? 1000 : 1,
                   .detects_seconds = to.url.parameter("date_precision").empty(),
                   .writes_text = to.url.parameter("date_class") == "text"};
  std::string format = to.url.parameter("date_string_format", "yyyy-MM-dd HH:mm:ss.SSS");
  out.text_digits = format.ends_with(".SSS") ? 3 : 0;
  if (out.text_digits > 0) format.resize(format.size() - 4);
  if (format == "yyyy-MM-dd'T'HH:mm:ss") {
    out.separator = 'T';
  } else if (format != "yyyy-MM-dd HH:mm:ss") {
    return fatal("The URL's date_string_format must be yyyy-MM-dd HH:mm:ss, optionally with 'T' and .SSS");
  }
  return out;
}

std::optional<std::int64_t> sqlite_times::instant_us(const value& stored) const {
  if (stored.kind() == value_kind::string) {
    bool has_zone = false;
    const auto us = parse_timestamp_us(stored.text(), &has_zone);
    return !us || has_zone ? us : zone.to_utc_us(*us);
  }
  std::int64_t ms = 0;
  if (stored.kind() == value_kind::int64) {
    // As seconds, these are the years 1985 to 2128. As milliseconds, they would be seven weeks of 1970.
    const bool is_seconds = detects_seconds && stored.integer() >= 500'000'000 && stored.integer() < 5'000'000'000 &&
                            stored.integer() % day_ms != 0;
    if (__builtin_mul_overflow(stored.integer(), is_seconds ? 1000 : unit_ms, &ms)) return std::nullopt;
  } else if (stored.kind() == value_kind::float64 && std::abs(stored.number()) < 1e15) {
    const double number = stored.number();
    const bool is_julian = number >= 0 && number <= last_julian_day;
    ms = std::llround(is_julian ? (number - julian_day_of_1970) * day_ms : number * static_cast<double>(unit_ms));
  } else {
    return std::nullopt;
  }
  return microseconds_from_ms(ms);
}

std::optional<std::int64_t> sqlite_times::days(const value& stored) const {
  auto us = stored.kind() == value_kind::string ? parse_timestamp_us(stored.text()) : instant_us(stored);
  if (!us || is_infinite(*us)) return std::nullopt;
  // The sink writes midnight in UTC, and Java's driver midnight in the local zone.
  if (*us % us_per_day != 0 && stored.kind() != value_kind::string) us = zone.to_local_us(*us);
  if (*us % us_per_day != 0) return std::nullopt;
  return *us / us_per_day;
}

std::optional<value> sqlite_times::read(const value& stored, column_type as) const {
  if (as == column_type::date) {
    const auto count = days(stored);
    if (!count) return std::nullopt;
    return value::date(static_cast<std::int32_t>(*count));
  }
  if (as == column_type::timestamp) {
    const auto us = instant_us(stored);
    if (!us) return std::nullopt;
    return value(*us);
  }
  auto us = stored.kind() == value_kind::string ? parse_time_us(stored.text()) : instant_us(stored);
  // Java's driver writes a time of day as text with the date 1970-01-01.
  if (!us) us = parse_timestamp_us(stored.text());
  if (!us || *us < 0 || *us > us_per_day) return std::nullopt;
  return value(*us);
}

result<value> fit_sqlite(const sqlite_times& times, const value& one, const column& into, bool may_round) {
  if (one.is_null() || one.kind() == value_kind::bytes) return one;
  if (is_nested(one)) return nested_as_json(one);
  if (one.kind() == value_kind::date || one.kind() == value_kind::time || one.kind() == value_kind::timestamp) {
    return fit_sqlite_time(times, one, into, may_round);
  }
  // SQLite would store null.
  if (std::isnan(one.number())) return refuse_value(into, "NaN");
  const affinity kind = affinity_of(into);
  const bool is_floating = one.kind() == value_kind::float32 || one.kind() == value_kind::float64;
  const bool is_integer = one.kind() <= value_kind::int64;
  if (kind == affinity::blob || (kind == affinity::text && !is_floating)) return one;
  if ((is_floating && kind != affinity::text) || (is_integer && kind == affinity::numeric)) return one;
  const auto digits = number_text(one);
  if (!digits) return one;
  // SQLite would keep 15 digits.
  if (kind == affinity::text) return value(*digits);
  if (const auto whole = whole_number(*digits); whole && kind == affinity::numeric) return value(*whole);
  if (const auto same = same_float<double>(*digits)) return value(*same);
  if (!may_round) return refuse_rounding(into);
  return one;
}

}  // namespace moldau::connectors::sql
