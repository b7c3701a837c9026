#include "core/values/zone_rule.hpp"

#include <algorithm>
#include <charconv>

#include "core/values/calendar.hpp"

namespace moldau::values {

namespace {
constexpr std::int64_t rule_day_s = 86'400;
}  // namespace

/// Consumes the text from its front. After a mistake it returns arbitrary values, and `is_complete` is false.
class zone_rule::reader {
 public:
  explicit reader(std::string_view text) : rest_(text) {}

  [[nodiscard]] bool is_complete() const { return is_valid_ && rest_.empty(); }
  [[nodiscard]] bool is_at(char wanted) const { return rest_.starts_with(wanted); }

  /// "CET" or "<+03>".
  void skip_name() {
    const std::size_t size =
        is_at('<') ? rest_.find('>') + 1 : std::min(rest_.find_first_of("+-,0123456789"), rest_.size());
    is_valid_ = is_valid_ && size >= 3;
    rest_.remove_prefix(size);
  }

  /// "[+-]h[:mm[:ss]]".
  std::int64_t read_time_s() {
    const bool is_negative = !skip('+') && skip('-');
    std::int64_t seconds = std::int64_t{read_number(0, 167)} * 3600;
    if (skip(':')) seconds += std::int64_t{read_number(0, 59)} * 60;
    if (skip(':')) seconds += read_number(0, 59);
    return is_negative ? -seconds : seconds;
  }

  change read_change() {
    change out;
    expect(',');
    if (skip('M')) {
      out.kind = change::form::weekday_of_month;
      out.month = read_number(1, 12);
      expect('.');
      out.week = read_number(1, 5);
      expect('.');
      out.day = read_number(0, 6);
    } else if (skip('J')) {
      out.kind = change::form::day_without_leap;
      out.day = read_number(1, 365);
    } else {
      out.day = read_number(0, 365);
    }
    if (skip('/')) out.time_s = read_time_s();
    return out;
  }

 private:
  bool skip(char wanted) {
    if (!is_at(wanted)) return false;
    rest_.remove_prefix(1);
    return true;
  }

  void expect(char wanted) { is_valid_ = skip(wanted) && is_valid_; }

  unsigned read_number(unsigned least, unsigned most) {
    unsigned number = 0;
    const auto [end, failed] = std::from_chars(rest_.data(), rest_.data() + rest_.size(), number);
    is_valid_ = is_valid_ && failed == std::errc() && number >= least && number <= most;
    rest_.remove_prefix(static_cast<std::size_t>(end - rest_.data()));
    return number;
  }

  std::string_view rest_;
  bool is_valid_ = true;
};

std::optional<zone_rule> zone_rule::parse(std::string_view text) {
  reader in(text);
  zone_rule out;
  in.skip_name();
  // POSIX counts offsets westwards.
  out.standard_offset_s_ = -in.read_time_s();
  in.skip_name();
  out.summer_offset_s_ = in.is_at(',') ? out.standard_offset_s_ + 3600 : -in.read_time_s();
  out.start_ = in.read_change();
  out.end_ = in.read_change();
  return in.is_complete() ? std::optional(out) : std::nullopt;
}

std::int64_t zone_rule::change::day_in(std::int64_t year) const {
  if (kind == form::day_from_zero) return to_days(year, 1, day + 1);
  if (kind == form::day_without_leap) return day < 60 ? to_days(year, 1, day) : to_days(year, 3, day - 59);
  const std::int64_t first = to_days(year, month, 1);
  const std::int64_t found = first + (day + 7 - weekday_of(first)) % 7 + std::int64_t{week - 1} * 7;
  return found < to_days(year, month + 1, 1) ? found : found - 7;
}

std::int64_t zone_rule::offset_s(std::int64_t utc_s) const {
  // In standard time, so that a summer time which lasts all year has no gap at the new year.
  const std::int64_t year = to_civil(floor_div(utc_s + standard_offset_s_, rule_day_s)).year;
  const std::int64_t start_s = start_.day_in(year) * rule_day_s + start_.time_s - standard_offset_s_;
  const std::int64_t end_s = end_.day_in(year) * rule_day_s + end_.time_s - summer_offset_s_;
  const bool is_summer = start_s <= end_s ? start_s <= utc_s && utc_s < end_s : utc_s < end_s || start_s <= utc_s;
  return is_summer ? summer_offset_s_ : standard_offset_s_;
}

}  // namespace moldau::values
