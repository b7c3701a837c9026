#include "core/values/time_zone.hpp"

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <utility>

#include "core/values/calendar.hpp"
#include "core/values/zone_file.hpp"
#include "core/values/zone_rule.hpp"

namespace moldau::values {

namespace {

constexpr std::int64_t zone_day_s = 86'400;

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

}  // namespace

struct time_zone::rules {
  zone_file listed;
  std::optional<zone_rule> recurring;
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
  const std::optional<zone_rule> recurring = zone_rule::parse(file.footer);
  if (!recurring && file.footer.contains(','))
    return fail(errc::invalid_config, "The rule of the time zone " + out.name_ + " can't be read: " + file.footer);
  out.rules_ = std::make_shared<const rules>(rules{.listed = std::move(file), .recurring = recurring});
  return out;
}

std::int64_t time_zone::offset_s(std::int64_t utc_us) const {
  if (is_fixed()) return fixed_offset_s_;
  const std::int64_t utc_s = floor_div(utc_us, 1'000'000);
  const auto& transitions_s = rules_->listed.transitions_s;
  const auto next = std::ranges::upper_bound(transitions_s, utc_s);
  if (rules_->recurring && next == transitions_s.end()) return rules_->recurring->offset_s(utc_s);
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

}  // namespace moldau::values
