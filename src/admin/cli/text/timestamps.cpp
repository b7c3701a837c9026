#include "admin/cli/text/timestamps.hpp"

#include <fmt/format.h>

#include <charconv>
#include <chrono>
#include <optional>

#include "admin/cli/io/io_progress.hpp"

namespace moldau::cli {

namespace {

/// Takes the parts of an ISO 8601 time from the front of a text.
class iso_time_reader {
 public:
  explicit iso_time_reader(std::string_view text) : rest_(text) {}

  /// Nothing unless the whole text is a time.
  std::optional<std::int64_t> read_ms() {
    if (rest_.find('-') != 4) return std::nullopt;
    const int year = number(4, 9999);
    const auto month = static_cast<unsigned>(take("-") ? number(2, 12) : 0);
    const auto day = static_cast<unsigned>(take("-") ? number(2, 31) : 0);
    const std::chrono::year_month_day date{std::chrono::year(year), std::chrono::month(month), std::chrono::day(day)};
    if (!date.ok()) return std::nullopt;
    std::int64_t ms = std::chrono::milliseconds(std::chrono::sys_days(date).time_since_epoch()).count();
    if (take("Tt ")) {
      ms += time_of_day_ms();
      ms -= zone_offset_ms();
    }
    return is_valid_ && rest_.empty() ? std::optional(ms) : std::nullopt;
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

/// Refuses a number that is more likely a date, or a count of another unit.
result<std::int64_t> check_epoch_ms(std::int64_t ms) {
  // From 20260131 over seconds to 202601311200; then from 20260131120000 over microseconds to nanoseconds.
  const bool is_too_early = ms >= 10'000'000 && ms < 220'000'000'000;
  const bool is_too_late = ms >= 10'000'000'000'000 && ms < INT64_MAX;
  if (ms < 0 || is_too_early || is_too_late) {
    return fail(errc::invalid_argument, fmt::format("'{}' isn't a likely time: write milliseconds since 1970 (date "
                                                    "+%s%3N), or 2026-01-31T12:00:00Z",
                                                    ms));
  }
  // Test data has such timestamps.
  if (ms > 0 && ms < 10'000'000) io::note(fmt::format("warning: the time {} is {}", ms, show_timestamp(ms)));
  return ms;
}

}  // namespace

result<std::int64_t> parse_timestamp(std::string_view text) {
  std::int64_t number = 0;
  const char* last = text.data() + text.size();
  if (const auto [end, code] = std::from_chars(text.data(), last, number); code == std::errc() && end == last) {
    return check_epoch_ms(number);
  }
  if (const auto ms = iso_time_reader(text).read_ms()) return *ms;
  return fail(errc::invalid_argument,
              fmt::format("'{}' isn't a time: write milliseconds since 1970, or 2026-01-31T12:00:00Z", text));
}

std::string show_timestamp(std::int64_t ms) {
  if (ms < 0) return "-";
  const std::chrono::sys_time<std::chrono::milliseconds> when{std::chrono::milliseconds(ms)};
  const auto day = std::chrono::floor<std::chrono::days>(when);
  const std::chrono::year_month_day date(day);
  const auto in_day = (when - day).count();
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", static_cast<int>(date.year()),
                     static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()), in_day / 3'600'000,
                     in_day / 60'000 % 60, in_day / 1000 % 60, in_day % 1000);
}

}  // namespace moldau::cli
