#include "core/values/iso_time.hpp"

#include <fmt/format.h>

#include "core/values/calendar.hpp"

namespace moldau::values {
namespace {

/// Takes the parts of an ISO 8601 time from the front of a text.
class iso_time_reader {
 public:
  explicit iso_time_reader(std::string_view text) : rest_(text) {}

  /// Nothing unless the whole text is a time.
  std::optional<iso_time> read() {
    if (rest_.find('-') != 4) return std::nullopt;
    const int year = number(4, 9999);
    const auto month = static_cast<unsigned>(take("-") ? number(2, 12) : 0);
    const auto day = static_cast<unsigned>(take("-") ? number(2, 31) : 0);
    const std::int64_t days = to_days(year, month, day);
    if (to_civil(days) != civil_date{.year = year, .month = month, .day = day}) return std::nullopt;
    iso_time out{.ms = days * ms_per_day};
    if (take("Tt ")) {
      out.ms += time_of_day_ms();
      out.has_offset = !rest_.empty();
      out.ms -= zone_offset_ms();
    }
    return is_valid_ && rest_.empty() ? std::optional(out) : std::nullopt;
  }

 private:
  bool take(std::string_view one_of) {
    if (rest_.empty() || !one_of.contains(rest_.front())) return false;
    rest_.remove_prefix(1);
    return true;
  }
  [[nodiscard]] bool has_digit() const { return !rest_.empty() && rest_.front() >= '0' && rest_.front() <= '9'; }
  int number(int digits_max, int value_max) {
    is_valid_ = is_valid_ && has_digit();
    int out = 0;
    for (; digits_max > 0 && has_digit(); --digits_max, rest_.remove_prefix(1)) out = out * 10 + (rest_.front() - '0');
    is_valid_ = is_valid_ && out <= value_max;
    return out;
  }
  std::int64_t time_of_day_ms() {
    std::int64_t ms = std::int64_t{number(2, 23)} * 3'600'000;
    if (!take(":")) return ms;
    ms += std::int64_t{number(2, 59)} * 60'000;
    if (!take(":")) return ms;
    ms += std::int64_t{number(2, 60)} * 1000;
    if (!take(".,")) return ms;
    is_valid_ = is_valid_ && has_digit();
    for (std::int64_t unit = 100; has_digit(); unit /= 10) ms += number(1, 9) * unit;
    return ms;
  }
  std::int64_t zone_offset_ms() {
    if (take("Zz")) return 0;
    const bool is_west = rest_.starts_with('-');
    if (!take("+-")) return 0;
    std::int64_t minutes = std::int64_t{number(2, 23)} * 60;
    if (take(":") || has_digit()) minutes += number(2, 59);
    return (is_west ? -minutes : minutes) * 60'000;
  }

  std::string_view rest_;
  bool is_valid_ = true;
};

}  // namespace

std::optional<iso_time> parse_iso_time(std::string_view text) {
  return iso_time_reader(text).read();
}

std::string format_iso_time(std::int64_t ms) {
  const civil_date date = to_civil(floor_div(ms, ms_per_day));
  const std::int64_t of_day = floor_mod(ms, ms_per_day);
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", date.year, date.month, date.day, of_day / 3'600'000,
                     of_day / 60'000 % 60, of_day / 1000 % 60, of_day % 1000);
}

}  // namespace moldau::values
