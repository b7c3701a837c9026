#include "sql/query/interval_text.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include "core/values/copy_marks.hpp"

namespace moldau::sql {
namespace {

constexpr std::int64_t second_us = 1'000'000;

/// Sums in 128 bits, which no text of a sensible length overflows.
class interval_parser {
 public:
  explicit interval_parser(std::string_view text) : rest_(text) {}

  std::optional<stored_interval> parse() {
    const bool is_valid = !rest_.empty() && (take('P') ? parse_iso() : parse_words());
    if (!is_valid || months_ != static_cast<std::int32_t>(months_) || days_ != static_cast<std::int32_t>(days_) ||
        time_us_ != static_cast<std::int64_t>(time_us_)) {
      return std::nullopt;
    }
    return stored_interval{static_cast<std::int32_t>(months_), static_cast<std::int32_t>(days_),
                           static_cast<std::int64_t>(time_us_)};
  }

 private:
  bool take(char letter) {
    if (!rest_.starts_with(letter)) return false;
    rest_.remove_prefix(1);
    return true;
  }

  /// In millionths. It has no sign.
  std::optional<__int128_t> take_number() {
    std::uint64_t whole = 0;
    const auto [end, failed] = std::from_chars(rest_.data(), rest_.data() + rest_.size(), whole);
    if (failed != std::errc()) return std::nullopt;
    rest_.remove_prefix(static_cast<std::size_t>(end - rest_.data()));
    __int128_t out = __int128_t{whole} * second_us;
    if (!take('.')) return out;
    for (std::int64_t unit = second_us / 10; !rest_.empty() && rest_[0] >= '0' && rest_[0] <= '9'; unit /= 10) {
      if (unit == 0 && rest_[0] != '0') return std::nullopt;
      out += (rest_[0] - '0') * unit;
      rest_.remove_prefix(1);
    }
    return out;
  }

  int take_sign() {
    if (take('-')) return -1;
    take('+');
    return 1;
  }

  bool add_whole(__int128_t& to, __int128_t millionths, int factor) {
    to += millionths / second_us * factor;
    return millionths % second_us == 0;
  }

  bool parse_iso() {
    for (bool is_time = false; !rest_.empty();) {
      is_time |= take('T');
      const int sign = take_sign();
      const auto number = take_number();
      if (!number) return false;
      if (is_time) {
        const int seconds = take('H') ? 3600 : take('M') ? 60 : take('S') ? 1 : 0;
        if (seconds == 0) return false;
        time_us_ += *number * sign * seconds;
      } else if (!(take('Y')   ? add_whole(months_, *number, sign * 12)
                   : take('M') ? add_whole(months_, *number, sign)
                   : take('W') ? add_whole(days_, *number, sign * 7)
                               : take('D') && add_whole(days_, *number, sign))) {
        return false;
      }
    }
    return true;
  }

  bool parse_words() {
    while (!rest_.empty()) {
      const int sign = take_sign();
      const auto number = take_number();
      if (!number) return false;
      if (take(':')) {
        const auto minutes = take_number();
        const auto seconds = take(':') ? take_number() : std::nullopt;
        if (minutes && seconds) time_us_ += sign * ((*number * 3600) + (*minutes * 60) + *seconds);
        return minutes && seconds && rest_.empty();
      }
      if (!take(' ')) return false;
      std::string_view unit = rest_.substr(0, rest_.find(' '));
      rest_.remove_prefix(std::min(rest_.size(), unit.size() + 1));
      if (unit.ends_with('s')) unit.remove_suffix(1);
      const bool is_month = unit == "month" || unit == "mon";
      if (!(unit == "day" ? add_whole(days_, *number, sign)
                          : (is_month || unit == "year") && add_whole(months_, *number, is_month ? sign : sign * 12))) {
        return false;
      }
    }
    return true;
  }

  std::string_view rest_;
  __int128_t months_ = 0;
  __int128_t days_ = 0;
  __int128_t time_us_ = 0;
};

}  // namespace

bool is_interval_text(const connect::schema& schema) {
  return schema && schema.type() == connect::schema_type::string &&
         (schema.name() == "io.debezium.time.Interval" ||
          schema.parameter(values::postgres_type_parameter) == "interval");
}

std::optional<stored_interval> parse_interval(std::string_view text) {
  return interval_parser(text).parse();
}

}  // namespace moldau::sql
