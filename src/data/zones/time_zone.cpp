#include "data/time_zone.hpp"

#include <date/tz.h>

// ptz.h uses this name unqualified, which is ambiguous since C++20 added it to std::chrono.
namespace Posix {      // NOLINT(readability-identifier-naming)
using date::hh_mm_ss;  // NOLINT(misc-unused-using-decls)
}

#include <date/ptz.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <utility>

#include "data/zone_file.hpp"

namespace moldau::data {

namespace {

constexpr std::int64_t zone_day_s = 86'400;
/// The Gregorian calendar repeats after 400 years, weekdays included.
constexpr std::int64_t calendar_cycle_s = 146'097 * zone_day_s;
/// The years -1200 and 2800: no zone lists a transition outside of them.
constexpr std::int64_t earliest_zone_s = -100'000'000'000;
constexpr std::int64_t latest_zone_s = 26'000'000'000;

date::sys_seconds zone_instant(std::int64_t utc_s) {
  return date::sys_seconds(std::chrono::seconds(utc_s));
}

/// Parses "2", "02:00" or "0200".
std::optional<std::int64_t> parse_offset_s(std::string_view text) {
  std::string_view hours = text.substr(0, text.find(':'));
  std::string_view minutes = hours.size() == text.size() ? "0" : text.substr(hours.size() + 1);
  if (hours.size() == 4 && text.size() == 4) {
    minutes = hours.substr(2);
    hours = hours.substr(0, 2);
  }
  const auto parse = [](std::string_view digits, unsigned& to) {
    const auto [end, failed] = std::from_chars(digits.data(), digits.data() + digits.size(), to);
    return failed == std::errc() && end == digits.data() + digits.size();
  };
  unsigned hour = 0;
  unsigned minute = 0;
  if (!parse(hours, hour) || !parse(minutes, minute) || hour > 18 || minute > 59) return std::nullopt;
  return (std::int64_t{hour} * 60 + minute) * 60;
}

/// Moves the transitions of a POSIX rule one day later, because the library rejects negative hours (Greenland).
std::string postpone_transitions(std::string_view rule) {
  std::string out(rule.substr(0, rule.find(',')));
  rule.remove_prefix(out.size());
  while (!rule.empty()) {
    const std::string_view one = rule.substr(0, rule.find(',', 1));
    rule.remove_prefix(one.size());
    const auto slash = one.find('/');
    const std::string time(slash == std::string_view::npos ? "2" : one.substr(slash + 1));
    std::size_t used = 0;
    const int hours = std::stoi(time, &used);
    out += std::string(one.substr(0, slash)) + "/" + std::to_string(hours + 24) + time.substr(used);
  }
  return out;
}

}  // namespace

struct time_zone::rules {
  explicit rules(zone_file file) : listed(std::move(file)) {
    const std::string& footer = listed.footer;
    if (!footer.contains(',')) return;
    if (footer.contains("/-")) recurring_shift_s = zone_day_s;
    recurring.emplace(recurring_shift_s == 0 ? footer : postpone_transitions(footer));
  }

  zone_file listed;
  std::optional<Posix::time_zone> recurring;
  std::int64_t recurring_shift_s = 0;
};

result<time_zone> time_zone::find(std::string_view name) {
  time_zone out;
  if (name.empty() || name == "UTC" || name == "GMT" || name == "Z") return out;
  std::string_view offset = name;
  if (offset.starts_with("GMT") || offset.starts_with("UTC")) offset.remove_prefix(3);
  if (offset.starts_with('+') || offset.starts_with('-')) {
    const auto seconds = parse_offset_s(offset.substr(1));
    if (!seconds) return fail(errc::invalid_config, "There is no time zone " + std::string(name));
    out.fixed_offset_s_ = offset[0] == '-' ? -*seconds : *seconds;
    out.name_ = out.offset_text(0);
    return out;
  }
  out.name_ = name;
  MOLDAU_TRY_ASSIGN(zone_file file, read_zone_file(out.name_));
  try {
    out.rules_ = std::make_shared<const rules>(std::move(file));
  } catch (const std::exception& refusal) {
    return fail(errc::invalid_config, "The rule of the time zone " + out.name_ + " can't be read: " + refusal.what());
  }
  return out;
}

std::int64_t time_zone::offset_s(std::int64_t utc_us) const {
  if (is_fixed()) return fixed_offset_s_;
  std::int64_t utc_s = std::max(utc_us / 1'000'000 - (utc_us % 1'000'000 < 0 ? 1 : 0), earliest_zone_s);
  // The library's years end at 32767.
  if (utc_s > latest_zone_s) utc_s -= ((utc_s - latest_zone_s) / calendar_cycle_s + 1) * calendar_cycle_s;
  const auto& transitions_s = rules_->listed.transitions_s;
  const auto next = std::ranges::upper_bound(transitions_s, utc_s);
  if (rules_->recurring && next == transitions_s.end()) {
    return rules_->recurring->get_info(zone_instant(utc_s + rules_->recurring_shift_s)).offset.count();
  }
  return rules_->listed.offsets_s[static_cast<std::size_t>(next - transitions_s.begin())];
}

std::int64_t time_zone::to_utc_us(std::int64_t local_us) const {
  const std::int64_t after_s = offset_s(local_us + zone_day_s * 1'000'000);
  if (offset_s(local_us - after_s * 1'000'000) == after_s) return local_us - after_s * 1'000'000;
  return local_us - offset_s(local_us - zone_day_s * 1'000'000) * 1'000'000;
}

std::int64_t time_zone::settled_us(std::int64_t utc_us) const {
  const std::int64_t now_s = offset_s(utc_us);
  std::int64_t after_us = utc_us + zone_day_s * 1'000'000;
  const std::int64_t later_s = offset_s(after_us);
  if (later_s >= now_s) return utc_us;
  // Bisect for the transition.
  for (std::int64_t before_us = utc_us; after_us - before_us > 1;) {
    const std::int64_t middle_us = before_us + (after_us - before_us) / 2;
    (offset_s(middle_us) == now_s ? before_us : after_us) = middle_us;
  }
  return std::min(utc_us, after_us - (now_s - later_s) * 1'000'000);
}

std::string time_zone::offset_text(std::int64_t utc_us) const {
  const std::int64_t offset = offset_s(utc_us);
  const auto seconds = static_cast<int>(std::abs(offset));
  char out[40];
  std::snprintf(out, sizeof out, "%c%02d:%02d:%02d", offset < 0 ? '-' : '+', seconds / 3600, seconds / 60 % 60,
                seconds % 60);
  return {out, seconds % 60 == 0 ? std::size_t{6} : std::size_t{9}};
}

}  // namespace moldau::data
