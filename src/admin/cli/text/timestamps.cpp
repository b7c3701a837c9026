#include "admin/cli/text/timestamps.hpp"

#include <fmt/format.h>

#include <charconv>

#include "admin/cli/io/io_progress.hpp"
#include "core/values/iso_time.hpp"

namespace moldau::cli {

namespace {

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
  if (const auto time = values::parse_iso_time(text)) return time->ms;
  return fail(errc::invalid_argument,
              fmt::format("'{}' isn't a time: write milliseconds since 1970, or 2026-01-31T12:00:00Z", text));
}

std::string show_timestamp(std::int64_t ms) {
  return ms < 0 ? "-" : values::format_iso_time(ms);
}

}  // namespace moldau::cli
