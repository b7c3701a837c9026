#include "sql/serve/postgres/settings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "sql/query/names.hpp"
#include "sql/serve/query/tokens.hpp"

namespace moldau::serve::postgres {
namespace {

struct fixed_setting {
  std::string_view name;
  std::string_view value;
  /// Other values that mean the same here.
  std::initializer_list<std::string_view> equivalents = {};
};

const fixed_setting fixed_settings[] = {
    {"server_version", server_version},
    {"server_version_num", "150000"},
    {"server_encoding", "UTF8"},
    {"client_encoding", "UTF8", {"utf-8", "'utf-8'", "unicode", "sql_ascii"}},
    {"datestyle", "ISO, MDY", {"iso", "iso, dmy", "iso, ymd"}},
    {"intervalstyle", "postgres"},
    {"bytea_output", "hex"},
    {"integer_datetimes", "on"},
    {"standard_conforming_strings", "on", {"true"}},
    {"is_superuser", "off"},
    {"max_identifier_length", "255"},
    {"transaction_isolation", "read committed", {"read uncommitted"}},
    {"default_transaction_isolation", "read committed", {"read uncommitted"}},
    {"transaction_read_only", "on", {"true"}},
};

constexpr std::string_view reported_names[] = {
    "server_version",    "server_encoding",  "client_encoding", "DateStyle",    "IntervalStyle",
    "integer_datetimes", "application_name", "TimeZone",        "is_superuser", "standard_conforming_strings"};

std::optional<std::int64_t> parse_duration_ms(std::string_view text) {
  std::uint32_t count = 0;
  const auto [end, failed] = std::from_chars(text.data(), text.data() + text.size(), count);
  std::string_view unit(end, text.data() + text.size());
  if (unit.starts_with(' ')) unit.remove_prefix(1);
  for (const auto& [name, size_ms] :
       {std::pair<std::string_view, std::int64_t>("", 1), {"ms", 1}, {"s", 1000}, {"min", 60'000}, {"h", 3'600'000}}) {
    if (failed == std::errc() && unit == name) return count * size_ms;
  }
  return std::nullopt;
}

}  // namespace

settings::settings()
    : values_{{"timezone", "UTC"},    {"application_name", ""},    {"statement_timeout", "0"},
              {"moldau.wait", "off"}, {"extra_float_digits", "1"}, {"search_path", "\"$user\", public"},
              {"jit", "off"}} {}

outcome<void> settings::set_time_zone(std::string& name) {
  // Java's name for a fixed offset, which pgjdbc sends with POSIX's sign.
  if (name.size() == 9 && name.starts_with("GMT") && name.ends_with(":00"))
    name = "Etc/" + name.substr(0, 4) + name.substr(name[4] == '0' ? 5 : 4, name[4] == '0' ? 1 : 2);
  if (equals_folded(name, "utc") || name == "Etc/UTC" || name == "GMT") {
    time_zone_ = nullptr;
    name = "UTC";
    return {};
  }
  try {
    time_zone_ = std::chrono::locate_zone(name);
    return {};
  } catch (const std::runtime_error&) {
    return refuse(invalid_value, fmt::format("there is no time zone '{}'; use a name such as Europe/Prague", name));
  }
}

outcome<void> settings::set(const std::string& name, std::string value) {
  constexpr std::size_t count_max = 256;
  constexpr std::size_t bytes_max = 1024;
  if (name.size() + value.size() > bytes_max || (values_.size() >= count_max && !values_.contains(name)))
    return refuse(limit_exceeded, "the session's settings are too large");
  const std::string folded = sql::fold_case(value);
  if (const auto* fixed = std::ranges::find(fixed_settings, name, &fixed_setting::name);
      fixed != std::end(fixed_settings)) {
    if (equals_folded(value, fixed->value) || std::ranges::contains(fixed->equivalents, folded)) return {};
    return refuse(not_supported, fmt::format("{} is always '{}' here", name, fixed->value));
  }
  if (name == "timezone") {
    if (auto done = set_time_zone(value); !done) return done;
  } else if (name == "statement_timeout") {
    const auto parsed = parse_duration_ms(folded);
    if (!parsed) return refuse(invalid_value, "statement_timeout takes a time such as 500, '5s' or '1min'");
    timeout_ms_ = *parsed;
  } else if (name == "moldau.wait") {
    if (folded != "on" && folded != "true" && folded != "off" && folded != "false")
      return refuse(invalid_value, "moldau.wait is on or off");
    waits_for_writes_ = folded == "on" || folded == "true";
  } else if (name.starts_with("moldau.")) {
    return refuse("42704", fmt::format("there is no setting {}; did you mean moldau.wait?", name));
  } else if (name == "role" || name == "session_authorization") {
    // A program that drops its rights must not go on with them.
    return refuse(not_supported, "a session keeps the rights of its login; connect as the other user");
  }
  values_[name] = std::move(value);
  return {};
}

std::optional<std::string> settings::find(const std::string& name) const {
  if (const auto* fixed = std::ranges::find(fixed_settings, name, &fixed_setting::name);
      fixed != std::end(fixed_settings))
    return std::string(fixed->value);
  const auto found = values_.find(name);
  return found == values_.end() ? std::nullopt : std::optional(found->second);
}

void settings::report(std::string& to, const settings* known) const {
  for (const std::string_view name : reported_names) {
    const std::string value = find(sql::fold_case(name)).value();
    if (known != nullptr && known->find(sql::fold_case(name)) == value) continue;
    const length_prefix message(to, 'S');
    append_string(to, name);
    append_string(to, value);
  }
}

}  // namespace moldau::serve::postgres
