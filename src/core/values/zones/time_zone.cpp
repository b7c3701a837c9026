#include "core/values/time_zone.hpp"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <stdexcept>
#include <vector>

#include "core/values/calendar.hpp"
#include "core/values/zone_folder.hpp"

namespace moldau::values {

namespace {

constexpr std::int64_t zone_day_s = 86'400;
/// No zone changes its offset before 1800.
constexpr std::int64_t zone_table_start_s = -5'364'662'400;
/// The calendar repeats every 400 years, and from 2100 on so does every zone.
constexpr std::int64_t zone_cycle_start_s = 4'102'444'800;
constexpr std::int64_t zone_cycle_s = 146'097 * zone_day_s;
constexpr std::int64_t zone_table_end_s = zone_cycle_start_s + zone_cycle_s;
/// About half a year.
constexpr std::int64_t zone_bucket_s = 1 << 24;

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

result<const std::chrono::time_zone*> locate_named_zone(const std::string& name) {
  const std::string folder = __gnu_cxx::zoneinfo_dir_override();
  // libstdc++ would silently use its built-in zones instead of those that the user chose.
  if (std::error_code ignored;
      folder != system_zone_folder && !std::filesystem::exists(folder + "/tzdata.zi", ignored)) {
    return fail(errc::invalid_config,
                "TZDIR names the folder " + folder +
                    ", which lacks tzdata.zi. Copy that file there from the package tzdata, or unset TZDIR");
  }
  const auto unknown = [&] {
    return fail(errc::invalid_config,
                "There is no time zone " + name + " on this machine (package tzdata, folder " + folder + ")");
  };
  // The database's placeholder for a machine whose zone isn't set.
  if (name == "Factory") return unknown();
  try {
    return std::chrono::locate_zone(name);
  } catch (const std::runtime_error&) {
    return unknown();
  }
}

}  // namespace

/// A zone's periods of constant offset, up to the end of the first cycle. `get_info` is too slow to call for each
/// record.
struct time_zone::rules {
  explicit rules(const std::chrono::time_zone& zone) {
    std::int64_t bucket_start_s = zone_table_start_s;
    for (std::int64_t at_s = zone_table_start_s; at_s < zone_table_end_s; at_s = periods.back().end_s) {
      const std::chrono::sys_info info = zone.get_info(std::chrono::sys_seconds(std::chrono::seconds(at_s)));
      const std::int64_t end_s = std::min(info.end.time_since_epoch().count(), zone_table_end_s);
      for (; bucket_start_s < end_s; bucket_start_s += zone_bucket_s) first_periods.push_back(periods.size());
      periods.push_back({.end_s = end_s, .offset_s = info.offset.count()});
    }
  }

  struct period {
    std::int64_t end_s = 0;
    std::int64_t offset_s = 0;
  };
  std::vector<period> periods;
  /// For each bucket of time, the index of the period in which it starts.
  std::vector<std::size_t> first_periods;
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
  MOLDAU_TRY_ASSIGN(const auto* const zone, locate_named_zone(out.name_));
  out.rules_ = std::make_shared<const rules>(*zone);
  return out;
}

std::int64_t time_zone::offset_s(std::int64_t utc_us) const {
  if (is_fixed()) return fixed_offset_s_;
  std::int64_t utc_s = std::max(floor_div(utc_us, 1'000'000), zone_table_start_s);
  if (utc_s >= zone_table_end_s) utc_s = zone_cycle_start_s + (utc_s - zone_cycle_start_s) % zone_cycle_s;
  std::size_t index = rules_->first_periods[static_cast<std::size_t>((utc_s - zone_table_start_s) / zone_bucket_s)];
  while (rules_->periods[index].end_s <= utc_s) ++index;
  return rules_->periods[index].offset_s;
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
