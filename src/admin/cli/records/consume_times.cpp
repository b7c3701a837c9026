#include "admin/cli/records/consume_times.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "admin/cli/text/timestamps.hpp"

namespace moldau::cli {
namespace {

result<std::int64_t> parse_age_or_time(std::string_view text, std::int64_t now_ms) {
  constexpr std::pair<std::string_view, std::int64_t> units[] = {
      {"ms", 1}, {"s", 1000}, {"m", 60'000}, {"h", 3'600'000}, {"d", 86'400'000}, {"w", 604'800'000}};
  std::uint32_t count = 0;
  const char* const last = text.data() + text.size();
  if (const auto [end, problem] = std::from_chars(text.data(), last, count); problem == std::errc()) {
    if (end == last)
      return fail(errc::invalid_argument,
                  fmt::format("'{}' needs a unit: s, m, h or d. A Unix time must be in milliseconds", text));
    for (const auto& [name, unit_ms] : units) {
      if (std::string_view(end, last) == name) return std::max<std::int64_t>(now_ms - (count * unit_ms), 0);
    }
  }
  const auto time = parse_timestamp(text.substr(text.starts_with('@') ? 1 : 0));
  if (!time) return fail(errc::invalid_argument, time.error().message + ". An age looks like 90s, 10m, 1h or 7d");
  return std::max<std::int64_t>(*time, 0);
}

}  // namespace

result<consumed_times> consumed_times::parse(const consume_arguments& told, std::int64_t now_ms) {
  consumed_times out;
  if (told.since) {
    MOLDAU_TRY_ASSIGN(out.first_ms, parse_age_or_time(*told.since, now_ms));
  }
  if (!told.until) return out;
  MOLDAU_TRY_ASSIGN(const std::int64_t until_ms, parse_age_or_time(*told.until, now_ms));
  out.last_ms = until_ms - 1;
  if (out.first_ms < until_ms) return out;
  return fail(errc::invalid_argument, fmt::format("--since ({}) must be earlier than --until ({})",
                                                  show_timestamp(out.first_ms), show_timestamp(until_ms)));
}

}  // namespace moldau::cli
