#include <fmt/format.h>

#include <cstdlib>
#include <limits>

#include "core/values/calendar.hpp"
#include "core/values/logical_types.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::values {
namespace {

constexpr std::int64_t seconds_per_day = 86'400;
constexpr std::int32_t nanoseconds_per_second = 1'000'000'000;
/// Debezium writes pgJDBC's constants for the infinities in every unit. This is the smaller of the two.
constexpr std::int64_t infinite_count = 9'223'372'036'825'200'000;

std::int64_t units_per_second(int fraction_digits) {
  std::int64_t out = 1;
  for (int i = 0; i < fraction_digits; ++i) out *= 10;
  return out;
}

/// Reads the ISO 8601 that `java.time` prints.
class iso_time_parser {
 public:
  explicit iso_time_parser(std::string_view text) : rest_(text) {}

  std::optional<exact_time> parse(logical_kind kind) {
    if (kind != logical_kind::time) read_date();
    if (kind != logical_kind::time && kind != logical_kind::date) expect('T');
    if (kind != logical_kind::date) read_clock();
    // Debezium ends local times with a Z too.
    if (!take('Z') && kind == logical_kind::instant) read_offset();
    return is_valid_ && rest_.empty() ? std::optional(out_) : std::nullopt;
  }

 private:
  bool take(char letter) {
    if (!rest_.starts_with(letter)) return false;
    rest_.remove_prefix(1);
    return true;
  }
  void expect(char letter) { is_valid_ &= take(letter); }

  std::int64_t take_number(std::size_t digits_min, std::size_t digits_max) {
    std::int64_t number = 0;
    std::size_t count = 0;
    for (; count < digits_max && count < rest_.size() && rest_[count] >= '0' && rest_[count] <= '9'; ++count) {
      number = (number * 10) + (rest_[count] - '0');
    }
    is_valid_ &= count >= digits_min;
    rest_.remove_prefix(count);
    return number;
  }

  void read_date() {
    const std::int64_t sign = !take('+') && take('-') ? -1 : 1;
    civil_date date{.year = sign * take_number(4, 9)};
    expect('-');
    date.month = static_cast<unsigned>(take_number(2, 2));
    expect('-');
    date.day = static_cast<unsigned>(take_number(2, 2));
    const std::int64_t days = to_days(date.year, date.month, date.day);
    is_valid_ &= to_civil(days) == date;
    out_.seconds = days * seconds_per_day;
  }

  std::int64_t take_clock_seconds() {
    const std::int64_t hours = take_number(2, 2);
    const std::int64_t minutes = take(':') ? take_number(2, 2) : 0;
    const std::int64_t seconds = take(':') ? take_number(2, 2) : 0;
    const std::int64_t sum = (hours * 3600) + (minutes * 60) + seconds;
    is_valid_ &= minutes < 60 && seconds < 60 && sum <= seconds_per_day;
    return sum;
  }

  void read_clock() {
    out_.seconds += take_clock_seconds();
    if (!take('.')) return;
    const std::size_t before = rest_.size();
    const std::int64_t fraction = take_number(1, 9);
    out_.nanoseconds =
        static_cast<std::int32_t>(fraction * units_per_second(9 - static_cast<int>(before - rest_.size())));
  }

  void read_offset() {
    const bool is_west = take('-');
    if (!is_west) expect('+');
    out_.seconds += (is_west ? 1 : -1) * take_clock_seconds();
  }

  std::string_view rest_;
  exact_time out_;
  bool is_valid_ = true;
};

std::string clock_text(std::int64_t seconds, std::int32_t nanoseconds) {
  std::string out = fmt::format("{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60);
  if (nanoseconds == 0) return out;
  out += fmt::format(".{:09}", nanoseconds);
  while (out.ends_with("000")) out.resize(out.size() - 3);
  return out;
}

}  // namespace

std::optional<std::int64_t> exact_time::count(int fraction_digits) const {
  const std::int64_t per_second = units_per_second(fraction_digits);
  const std::int64_t unit_ns = nanoseconds_per_second / per_second;
  if (infinity != 0 || nanoseconds % unit_ns != 0) return std::nullopt;
  // Before 1970, the whole seconds alone can overflow although the sum fits.
  const std::int64_t borrowed = seconds < 0 ? 1 : 0;
  std::int64_t out = 0;
  if (__builtin_mul_overflow(seconds + borrowed, per_second, &out) ||
      __builtin_add_overflow(out, (nanoseconds / unit_ns) - (borrowed * per_second), &out)) {
    return std::nullopt;
  }
  return out;
}

result<exact_time> read_time(logical_type type, const connect::value& from) {
  using connect::value_kind;
  if (type.kind < logical_kind::date || type.kind > logical_kind::duration) {
    return connect::bad_data("the field's schema doesn't say that it is a date or a time");
  }
  if (from.kind() == value_kind::string) {
    const std::string_view text = from.text();
    if (text == "infinity" || text == "-infinity") return exact_time{.infinity = text == "infinity" ? 1 : -1};
    if (const auto parsed = iso_time_parser(text).parse(type.kind)) return *parsed;
    return connect::bad_data(fmt::format("'{}' isn't a date or time in ISO 8601", text.substr(0, 100)));
  }
  if (from.kind() != value_kind::int32 && from.kind() != value_kind::int64 && from.kind() < value_kind::date) {
    return connect::bad_data("a date or time is neither a whole number nor text");
  }
  const std::int64_t number = from.integer();
  const bool is_date = type.kind == logical_kind::date;
  if (const std::int64_t limit = is_date ? std::numeric_limits<std::int32_t>::max() : infinite_count;
      number >= limit || number <= -limit) {
    return exact_time{.infinity = number > 0 ? 1 : -1};
  }
  if (is_date) return exact_time{.seconds = number * seconds_per_day};
  const std::int64_t per_second = units_per_second(type.fraction_digits);
  return exact_time{floor_div(number, per_second),
                    static_cast<std::int32_t>(floor_mod(number, per_second) * (nanoseconds_per_second / per_second))};
}

std::string time_text(logical_kind kind, const exact_time& time) {
  if (time.infinity != 0) return time.infinity > 0 ? "infinity" : "-infinity";
  if (kind == logical_kind::time || kind == logical_kind::duration) {
    if (time.seconds >= 0) return clock_text(time.seconds, time.nanoseconds);
    if (time.nanoseconds == 0) return "-" + clock_text(-time.seconds, 0);
    return "-" + clock_text(-time.seconds - 1, nanoseconds_per_second - time.nanoseconds);
  }
  const civil_date date = to_civil(floor_div(time.seconds, seconds_per_day));
  const std::string_view sign = date.year < 0 ? "-" : date.year > 9999 ? "+" : "";
  std::string out = fmt::format("{}{:04}-{:02}-{:02}", sign, std::abs(date.year), date.month, date.day);
  if (kind != logical_kind::date) out += "T" + clock_text(floor_mod(time.seconds, seconds_per_day), time.nanoseconds);
  if (kind == logical_kind::instant) out += 'Z';
  return out;
}

}  // namespace moldau::values
