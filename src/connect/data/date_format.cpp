#include "connect/data/date_format.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <utility>

#include "core/values/calendar.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::connect {
namespace {

constexpr std::string_view month_names[] = {"January", "February", "March",     "April",   "May",      "June",
                                            "July",    "August",   "September", "October", "November", "December"};
constexpr std::string_view day_names[] = {"Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"};
constexpr std::string_view era_names[] = {"BC", "AD"};
constexpr std::string_view half_day_names[] = {"AM", "PM"};
constexpr std::string_view utc_long_name = "Coordinated Universal Time";
/// Names with their hours ahead of UTC. Longer names come before their prefixes.
constexpr std::pair<std::string_view, int> zone_names[] = {
    {utc_long_name, 0}, {"UTC", 0},  {"GMT", 0},  {"Z", 0},    {"EST", -5}, {"EDT", -4},
    {"CST", -6},        {"CDT", -5}, {"MST", -7}, {"MDT", -6}, {"PST", -8}, {"PDT", -7},
    {"WEST", 1},        {"WET", 0},  {"CEST", 2}, {"CET", 1},  {"EEST", 3}, {"EET", 2}};

std::int64_t java_days(std::int64_t year, std::int64_t month, std::int64_t day) {
  return values::to_days(year, month, day, values::calendar::java_util);
}
values::civil_date java_civil(std::int64_t days) {
  return values::to_civil(days, values::calendar::java_util);
}

bool is_numeric(const date_format::piece& piece) {
  return std::string_view("yYwWDdFuHkKhmsS").contains(piece.letter) ||
         ((piece.letter == 'M' || piece.letter == 'L') && piece.count <= 2);
}

/// The number that a pattern letter stands for.
std::int64_t field_of(char letter, std::int64_t days, const values::civil_date& date, std::int64_t ms) {
  const std::int64_t weekday = values::weekday_of(days);
  const std::int64_t saturday = days + 6 - weekday;
  const std::int64_t hour = ms / 3'600'000;
  switch (letter) {
    case 'y':
      return date.year > 0 ? date.year : 1 - date.year;
    case 'Y':
      return java_civil(saturday).year;
    case 'M':
    case 'L':
      return date.month;
    case 'w':
      return (saturday - java_days(java_civil(saturday).year, 1, 1)) / 7 + 1;
    case 'W':
      return (saturday - java_days(date.year, date.month, 1)) / 7 + 1;
    case 'D':
      return days - java_days(date.year, 1, 1) + 1;
    case 'd':
      return date.day;
    case 'F':
      return (days - java_days(date.year, date.month, 1)) / 7 + 1;
    case 'u':
      return weekday == 0 ? 7 : weekday;
    case 'H':
      return hour;
    case 'k':
      return hour == 0 ? 24 : hour;
    case 'K':
      return hour % 12;
    case 'h':
      return hour % 12 == 0 ? 12 : hour % 12;
    case 'm':
      return ms / 60'000 % 60;
    case 's':
      return ms / 1000 % 60;
    default:
      return ms % 1000;
  }
}

std::string_view name_of_field(const date_format::piece& piece, std::int64_t days, const values::civil_date& date,
                               std::int64_t ms) {
  const std::size_t length = piece.count <= 3 ? 3 : std::string_view::npos;
  switch (piece.letter) {
    case 'G':
      return era_names[date.year > 0 ? 1 : 0];
    case 'M':
    case 'L':
      return month_names[date.month - 1].substr(0, length);
    case 'E':
      return day_names[values::weekday_of(days)].substr(0, length);
    case 'a':
      return half_day_names[ms / (values::ms_per_day / 2)];
    case 'z':
      return piece.count <= 3 ? "UTC" : utc_long_name;
    case 'Z':
      return "+0000";
    case 'X':
      return "Z";
    default:
      return piece.text;
  }
}

/// Takes numbers and names from the front of a text.
class date_reader {
 public:
  explicit date_reader(std::string_view text) : rest_(text) {}

  /// Reads a field. `is_packed`: another number follows without a separator, so the letters give the width.
  std::optional<std::int64_t> field(const date_format::piece& piece, bool is_packed) {
    const std::size_t blanks = std::min(rest_.find_first_not_of(" \t"), rest_.size());
    rest_.remove_prefix(blanks);
    if (is_numeric(piece)) {
      const bool is_negative = take("-");
      const std::size_t used = std::min(piece.count, blanks + (is_negative ? 1 : 0));
      const auto number = digits(is_packed ? piece.count - used : std::string_view::npos);
      if (!is_negative || !number) return number;
      digit_count_ = 0;
      return -*number;
    }
    if (piece.letter == 'G') return name(era_names);
    if (piece.letter == 'E') return name(day_names);
    if (piece.letter == 'a') return name(half_day_names);
    if (piece.letter != 'M' && piece.letter != 'L') return zone_minutes();
    const auto month = name(month_names);
    return month ? std::optional(*month + 1) : std::nullopt;
  }
  bool take(std::string_view text) {
    if (!rest_.starts_with(text)) return false;
    rest_.remove_prefix(text.size());
    return true;
  }
  [[nodiscard]] bool has_more() const { return !detail::trim(rest_).empty(); }
  /// Whether the rest adds nothing to a time in UTC, as ".000Z" or "+00:00".
  [[nodiscard]] bool has_only_zeros() const {
    return detail::trim(rest_) == "UTC" || rest_.find_first_not_of(" .:+0Z") == std::string_view::npos;
  }
  /// Of the last number, if it had no sign.
  [[nodiscard]] std::size_t digit_count() const { return digit_count_; }

 private:
  std::optional<std::int64_t> digits(std::size_t count_max) {
    digit_count_ = std::min({rest_.find_first_not_of("0123456789"), rest_.size(), count_max});
    const auto number = detail::parse<std::int32_t>(rest_.substr(0, digit_count_));
    rest_.remove_prefix(digit_count_);
    return number;
  }
  bool take_without_case(std::string_view text) {
    if (!detail::equals_without_case(rest_.substr(0, text.size()), text)) return false;
    rest_.remove_prefix(text.size());
    return true;
  }
  std::optional<std::int64_t> name(std::span<const std::string_view> names) {
    for (std::size_t i = 0; i < names.size(); ++i) {
      if (take_without_case(names[i]) || take_without_case(names[i].substr(0, 3))) return i;
    }
    return std::nullopt;
  }
  [[nodiscard]] bool has_sign() const { return rest_.starts_with('+') || rest_.starts_with('-'); }
  [[nodiscard]] bool has_digit_at(std::size_t at) const {
    return at < rest_.size() && rest_[at] >= '0' && rest_[at] <= '9';
  }
  std::optional<std::int64_t> zone_minutes() {
    for (const auto& [zone, hours] : zone_names) {
      if (!take_without_case(zone)) continue;
      if (zone != "GMT" || !has_sign()) return hours * 60;
      break;
    }
    if (!has_sign()) return std::nullopt;
    const bool is_behind = rest_.starts_with('-');
    rest_.remove_prefix(1);
    const auto hours = digits(2);
    if (has_digit_at(1)) take(":");
    const std::int64_t minutes = digits(2).value_or(0);
    if (!hours || *hours > 23 || minutes > 59) return std::nullopt;
    return (*hours * 60 + minutes) * (is_behind ? -1 : 1);
  }

  std::string_view rest_;
  std::size_t digit_count_ = 0;
};

/// The fields that were read, by pattern letter. Of fields that contradict each other, the later one counts.
class date_fields {
 public:
  void set(char letter, std::int64_t number) {
    if (letter == 'k' && number == 24) number = 0;
    if (letter == 'h' && number == 12) number = 0;
    if (letter == 'u') number = values::floor_mod(number, 7);
    constexpr std::string_view synonyms = "LkhuZX";
    if (const auto at = synonyms.find(letter); at != std::string_view::npos) letter = "MHKEzz"[at];
    fields_[static_cast<std::size_t>(letter)] = {number, ++count_};
  }
  /// Whether the time has the numbers that were read. It doesn't for 31 April, or a minute of 75.
  [[nodiscard]] bool match(std::int64_t time_ms) const {
    const std::int64_t offset_ms = get('z', 0) * 60'000;
    const std::int64_t local_ms = values::floor_mod(time_ms, values::ms_per_day) + offset_ms;
    const std::int64_t day =
        values::floor_div(time_ms, values::ms_per_day) + values::floor_div(local_ms, values::ms_per_day);
    const values::civil_date date = java_civil(day);
    return std::ranges::all_of(std::string_view("yMdDHKmsS"), [&](char letter) {
      return order(letter) == 0 ||
             get(letter, 0) == field_of(letter, day, date, values::floor_mod(local_ms, values::ms_per_day));
    });
  }
  void add_century(char letter) { fields_[static_cast<std::size_t>(letter)].first += 100; }

  /// Nothing if the fields name no day that can be worked out here, or a time beyond 64 bits.
  [[nodiscard]] std::optional<std::int64_t> time_ms() const {
    const auto day = days();
    if (!day) return std::nullopt;
    const bool has_half_days =
        order('H') == 0 || (order('K') > 0 && order('a') > 0 && std::max(order('K'), order('a')) > order('H'));
    const std::int64_t hour = has_half_days ? get('K', 0) + 12 * get('a', 0) : get('H', 0);
    std::int64_t ms = 0;
    if (__builtin_mul_overflow(*day, values::ms_per_day, &ms) ||
        __builtin_add_overflow(ms, ((hour * 60 + get('m', 0) - get('z', 0)) * 60 + get('s', 0)) * 1000 + get('S', 0),
                               &ms)) {
      return std::nullopt;
    }
    return ms;
  }

 private:
  /// 0 if the field wasn't read.
  [[nodiscard]] int order(char letter) const { return fields_[static_cast<std::size_t>(letter)].second; }
  [[nodiscard]] std::int64_t get(char letter, std::int64_t otherwise) const {
    return order(letter) > 0 ? fields_[static_cast<std::size_t>(letter)].first : otherwise;
  }
  [[nodiscard]] std::int64_t day_in_week_of(std::int64_t year) const {
    const std::int64_t new_year = java_days(year, 1, 1);
    return new_year - values::weekday_of(new_year) + 7 * (get('w', 1) - 1) + get('E', 0);
  }
  [[nodiscard]] std::optional<std::int64_t> days() const {
    if (order('Y') > order('y')) return day_in_week_of(get('Y', 0));
    const std::int64_t year = get('G', 1) == 1 ? get('y', 1970) : 1 - get('y', 1970);
    if (order('D') > order('d')) return java_days(year, 1, 1) + get('D', 1) - 1;
    if (order('d') == 0 && order('w') > 0) return day_in_week_of(year);
    if (order('d') == 0 && order('W') + order('F') + order('E') > 0) return std::nullopt;
    return java_days(year, get('M', 1), get('d', 1));
  }

  std::array<std::pair<std::int64_t, int>, 128> fields_{};
  int count_ = 0;
};

std::int64_t fraction_to_ns(std::int64_t fraction, std::size_t digit_count) {
  for (std::size_t i = digit_count; i < 9; ++i) fraction *= 10;
  return fraction;
}

}  // namespace

result<date_format> date_format::compile(std::string_view pattern) {
  const auto refuse = [&](std::string_view why) {
    return fail(errc::invalid_argument, fmt::format("the date format '{}' {}", pattern, why));
  };
  date_format out;
  out.pattern_ = pattern;
  std::vector<piece>& pieces = out.pieces_;
  bool is_quoted = false;
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    const char letter = pattern[i];
    if (letter == '\'' && !pattern.substr(i).starts_with("''")) {
      is_quoted = !is_quoted;
    } else if (!is_quoted && ((letter >= 'a' && letter <= 'z') || (letter >= 'A' && letter <= 'Z'))) {
      if (!std::string_view("GyYMLwWDdFEuaHkKhmsSzZX").contains(letter)) {
        return refuse(fmt::format("has the unknown letter '{}'; put text in single quotes", letter));
      }
      if (pieces.empty() || pieces.back().letter != letter) pieces.push_back({.letter = letter});
      if (++pieces.back().count > 3 && letter == 'X') return refuse("has more than three X");
    } else {
      if (letter == '\'') ++i;
      if (pieces.empty() || pieces.back().letter != 0) pieces.emplace_back();
      pieces.back().text.push_back(letter);
    }
  }
  if (is_quoted) return refuse("has a quote that isn't closed");
  return out;
}

std::string date_format::format(std::int64_t time_ms) const {
  const std::int64_t days = values::floor_div(time_ms, values::ms_per_day);
  const std::int64_t ms = values::floor_mod(time_ms, values::ms_per_day);
  const values::civil_date date = java_civil(days);
  std::string out;
  for (const piece& part : pieces_) {
    if (!is_numeric(part)) {
      out += name_of_field(part, days, date, ms);
      continue;
    }
    const std::int64_t number = field_of(part.letter, days, date, ms);
    const bool is_short_year = (part.letter == 'y' || part.letter == 'Y') && part.count == 2;
    out += fmt::format("{:0{}}", is_short_year ? number % 100 : number, part.count);
  }
  return out;
}

std::string date_format::format_exactly(precise_time time) const {
  date_format literal = *this;
  for (piece& part : literal.pieces_) {
    if (part.letter != 'S') continue;
    part.letter = 0;
    part.text = fmt::format("{:03}{:06}", values::floor_mod(time.ms, 1000), time.ns);
    part.text.resize(part.count, '0');
  }
  return literal.format(time.ms);
}

int date_format::fraction_digits() const {
  const auto found = std::ranges::find(pieces_, 'S', &piece::letter);
  return found == pieces_.end() ? 0 : static_cast<int>(found->count);
}

bool date_format::has_zone() const {
  return std::ranges::any_of(pieces_, [](const piece& part) { return std::string_view("zZX").contains(part.letter); });
}

std::string_view date_format::pattern_surprise(bool is_exact) const {
  const auto has = [&](std::string_view letters) {
    return std::ranges::any_of(pieces_, [&](const piece& part) { return letters.contains(part.letter); });
  };
  if (has("Y") && !has("w")) return "the format's Y is the year of the week; the calendar's year is y";
  if (has("D") && has("ML")) return "the format's D is the day of the year; the day of the month is d";
  if (has("m") && has("d") && !has("ML")) return "the format's m is the minute; the month is M";
  if (has("hK") && !has("a")) return "the format's hour has no AM or PM; the hour from 0 to 23 is H";
  const auto is_fraction = [](const piece& part) { return part.letter == 'S' && part.count > 3; };
  if (!is_exact && std::ranges::any_of(pieces_, is_fraction))
    return "the format's S counts milliseconds, however many there are";
  return {};
}

result<std::int64_t> date_format::parse(std::string_view text, std::int64_t now_ms, std::string_view* surprise) const {
  std::string_view found;
  MOLDAU_TRY_ASSIGN(const precise_time time, read(text, now_ms, strictness::java, found));
  if (surprise != nullptr) *surprise = found;
  return time.ms;
}

result<date_format::precise_time> date_format::parse_exactly(std::string_view text, std::int64_t now_ms,
                                                             bool is_date) const {
  std::string_view surprise;
  auto time = read(text, now_ms, is_date ? strictness::exact_date : strictness::exact, surprise);
  if (!time || surprise.empty()) return time;
  return bad_data(fmt::format("The time {} doesn't fit the format {}. In Kafka's transform, {}", text.substr(0, 100),
                              pattern_, surprise));
}

result<date_format::precise_time> date_format::read(std::string_view text, std::int64_t now_ms, strictness mode,
                                                    std::string_view& surprise) const {
  const auto refuse = [&] {
    return bad_data(fmt::format("Could not parse timestamp: value ({}) does not match pattern ({})",
                                text.substr(0, 100), pattern_));
  };
  const values::civil_date today = java_civil(values::floor_div(now_ms, values::ms_per_day));
  const std::int64_t first_year = today.year - 80;
  char ambiguous_year = 0;
  std::int64_t fraction_ns = 0;
  date_reader reader(text);
  date_fields fields;
  for (std::size_t i = 0; i < pieces_.size(); ++i) {
    const piece& part = pieces_[i];
    if (part.letter == 0) {
      if (!reader.take(part.text)) return refuse();
      continue;
    }
    auto number = reader.field(part, i + 1 < pieces_.size() && is_numeric(pieces_[i + 1]));
    if (!number) return refuse();
    if ((part.letter == 'y' || part.letter == 'Y') && part.count <= 2 && reader.digit_count() == 2) {
      number = first_year + values::floor_mod(*number - first_year, 100);
      if (number == first_year) ambiguous_year = part.letter;
    }
    if (part.letter == 'S' && mode != strictness::java) {
      if (reader.digit_count() == 0 || reader.digit_count() > 9) return refuse();
      fraction_ns = fraction_to_ns(*number, reader.digit_count());
      number = fraction_ns / 1'000'000;
    } else if (part.letter == 'S' && *number != 0 && reader.digit_count() != 3) {
      surprise = "a fraction of a second without three digits was read as a number of milliseconds";
    } else if (part.letter == 'y' && part.count > 2 && reader.digit_count() <= 2) {
      surprise = "a year with two digits was read as one of the first century; use yy";
    }
    fields.set(part.letter, *number);
  }
  auto time_ms = fields.time_ms();
  const std::int64_t first_ms = java_days(first_year, today.month, today.day) * values::ms_per_day +
                                values::floor_mod(now_ms, values::ms_per_day);
  if (time_ms && ambiguous_year != 0 && *time_ms < first_ms) {
    fields.add_century(ambiguous_year);
    time_ms = fields.time_ms();
  }
  if (!time_ms) return refuse();
  if (surprise.empty()) {
    const bool may_have_more = mode == strictness::exact_date || (mode == strictness::exact && reader.has_only_zeros());
    if (reader.has_more() && !may_have_more)
      surprise = "text after the end of the format, such as a time or a zone, was ignored";
    if (!fields.match(*time_ms)) surprise = "a number out of range, such as month 13, was carried into another date";
  }
  return precise_time{*time_ms, static_cast<std::int32_t>(fraction_ns % 1'000'000)};
}

}  // namespace moldau::connect
