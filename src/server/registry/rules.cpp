#include "server/registry/rules.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/schema/definitions.hpp"

namespace moldau::registry {

using connect::value;
using connect::value_kind;

namespace {

/// Merging takes quadratic time.
constexpr std::size_t rules_max = 1000;
constexpr std::size_t rule_name_bytes_max = 64;
constexpr auto rule_lists = std::to_array<std::string_view>({"migrationRules", "domainRules", "encodingRules"});
constexpr auto rule_texts =
    std::to_array<std::string_view>({"name", "doc", "kind", "mode", "type", "expr", "onSuccess", "onFailure"});
constexpr auto rule_kinds = std::to_array<std::string_view>({"TRANSFORM", "CONDITION"});
constexpr auto migration_modes = std::to_array<std::string_view>({"UPGRADE", "DOWNGRADE", "UPDOWN"});
constexpr auto record_modes = std::to_array<std::string_view>({"WRITE", "READ", "WRITEREAD"});
constexpr auto rule_environments = std::to_array<std::string_view>({"ALL", "GATEWAY", "SERVER", "CLIENT", "NONE"});

bool is_rule_text(const value& json) {
  return json.kind() == value_kind::string;
}

value rule_with_defaults(const value& rule) {
  schema::json_members out;
  for (std::size_t i = 0; i < rule.map_size(); ++i) {
    value member = rule.map_value(i);
    if (!schema::has_content(member)) continue;
    if (rule.map_key(i).text() == "tags" && std::ranges::all_of(member.items(), is_rule_text)) {
      std::set<std::string> tags;
      for (const value& each : member.items()) tags.emplace(each.text());
      member = value::array(std::vector<value>(tags.begin(), tags.end()));
    }
    out.emplace_back(rule.map_key(i), member);
  }
  if (rule["kind"].is_null()) out.emplace_back("kind", "TRANSFORM");
  if (rule["mode"].is_null()) out.emplace_back("mode", "WRITEREAD");
  if (rule["disabled"].is_null()) out.emplace_back("disabled", false);
  return schema::with_sorted_members(value::map(out));
}

value rule_set_with_defaults(const value& rule_set) {
  schema::json_members out;
  for (const std::string_view list : rule_lists) {
    std::vector<value> rules;
    for (const value& each : rule_set[list].items()) rules.push_back(rule_with_defaults(each));
    if (!rules.empty()) out.emplace_back(list, value::array(rules));
  }
  if (!rule_set["enableAt"].is_null()) out.emplace_back("enableAt", rule_set["enableAt"]);
  return value::map(out);
}

bool is_valid_rule_member(std::string_view name, const value& given) {
  if (given.is_null()) return true;
  if (name == "disabled") return given.kind() == value_kind::boolean;
  if (name == "tags") return given.kind() == value_kind::array && std::ranges::all_of(given.items(), is_rule_text);
  if (name != "params") return std::ranges::count(rule_texts, name) > 0 && is_rule_text(given);
  for (std::size_t i = 0; i < given.map_size(); ++i) {
    if (!is_rule_text(given.map_value(i))) return false;
  }
  return given.kind() == value_kind::map;
}

bool is_valid_rule_name(std::string_view name) {
  const auto is_letter = [](unsigned char each) { return std::isalpha(each) != 0 || each == '_' || each >= 0x80; };
  return !name.empty() && name.size() <= rule_name_bytes_max && is_letter(static_cast<unsigned char>(name[0])) &&
         std::ranges::all_of(
             name, [&](unsigned char each) { return is_letter(each) || std::isdigit(each) != 0 || each == '-'; });
}

result<void> check_rule(const value& given, std::span<const std::string_view> modes) {
  const std::string_view name = given["name"].text();
  if (!is_valid_rule_name(name)) {
    return fail(errc::invalid_argument,
                fmt::format("a rule needs a name of up to {} letters, digits, '_' and '-'", rule_name_bytes_max));
  }
  const auto invalid = [&](const std::string& why) {
    return fail(errc::invalid_argument, fmt::format("the rule '{}' {}", name, why));
  };
  for (std::size_t i = 0; i < given.map_size(); ++i) {
    const std::string_view member = given.map_key(i).text();
    if (!is_valid_rule_member(member, given.map_value(i))) {
      return invalid(fmt::format("has an unknown or invalid member \"{:.100}\"", member));
    }
  }
  const value rule = rule_with_defaults(given);
  if (rule["type"].text().empty()) return invalid("needs a type");
  if (std::ranges::count(rule_kinds, rule["kind"].text()) == 0) return invalid("needs the kind TRANSFORM or CONDITION");
  const std::string_view mode = rule["mode"].text();
  if (std::ranges::count(modes, mode) == 0)
    return invalid(fmt::format("needs one of the modes {}", fmt::join(modes, ", ")));
  // A rule for both directions may have an action for each.
  const int commas_max = mode == modes.back() ? 1 : 0;
  for (const std::string_view action : {"onSuccess", "onFailure"}) {
    if (std::ranges::count(rule[action].text(), ',') > commas_max) {
      return invalid(fmt::format("has too many actions in \"{}\"", action));
    }
  }
  return {};
}

}  // namespace

result<value> read_rule_set(const value& json) {
  if (json.is_null()) return json;
  if (json.kind() != value_kind::map) return fail(errc::invalid_argument, "a rule set must be an object");
  std::set<std::string_view> names;
  for (std::size_t i = 0; i < json.map_size(); ++i) {
    const std::string_view list = json.map_key(i).text();
    const value& rules = json.map_value(i);
    if (rules.is_null() || (list == "enableAt" && std::ranges::count(rule_environments, rules.text()) > 0)) continue;
    if (std::ranges::count(rule_lists, list) == 0 || rules.kind() != value_kind::array ||
        rules.items().size() > rules_max) {
      return fail(errc::invalid_argument,
                  fmt::format("a rule set may have \"enableAt\" ({}), and lists of up to {} rules: {}",
                              fmt::join(rule_environments, ", "), rules_max, fmt::join(rule_lists, ", ")));
    }
    for (const value& each : rules.items()) {
      MOLDAU_TRY(check_rule(each, list == "migrationRules" ? migration_modes : record_modes));
      if (!names.insert(each["name"].text()).second) {
        return fail(errc::invalid_argument, fmt::format("two rules have the name '{}'", each["name"].text()));
      }
    }
  }
  return rule_set_with_defaults(json);
}

bool have_same_rules(const value& a, const value& b) {
  return a == b || rule_set_with_defaults(a) == rule_set_with_defaults(b);
}

}  // namespace moldau::registry
