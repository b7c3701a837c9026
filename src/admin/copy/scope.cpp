#include "admin/copy/scope.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/config/text.hpp"

namespace moldau::copy {
namespace {

/// Splits at the commas that are neither escaped nor inside brackets of any kind.
std::vector<std::string> split_pattern_list(const std::string& list) {
  // A certificate's subject has commas, as in "User:CN=shop,O=example".
  if (list.contains('=') || list.contains("\\Q")) return {list};
  std::vector<std::string> out(1);
  int classes = 0;
  int depth = 0;
  bool is_escaped = false;
  for (const char c : list) {
    if (c == ',' && !is_escaped && classes == 0 && depth == 0) {
      out.emplace_back();
      continue;
    }
    out.back() += c;
    if (std::exchange(is_escaped, false)) continue;
    is_escaped = c == '\\';
    if (c == '[') ++classes;
    if (c == ']' && classes > 0) --classes;
    if (classes == 0 && (c == '(' || c == '{')) ++depth;
    if (classes == 0 && (c == ')' || c == '}')) --depth;
  }
  if (out.size() == 1) return out;
  for (std::string& one : out) one = std::string(config::trimmed(one));
  return out;
}

void add_missing_patterns(std::vector<std::string>& to, const std::vector<std::string>& from) {
  for (const std::string& one : from) {
    if (std::ranges::count(to, one) == 0) to.push_back(one);
  }
}

}  // namespace

scope inherit_scope(scope given, const scope& first_direction) {
  if (given.topics.empty() && given.patterns.empty()) {
    // Names become patterns, since a named topic may be neither missing nor excluded.
    given.patterns = first_direction.patterns;
    for (const std::string& name : first_direction.topics) {
      std::string& pattern = given.patterns.emplace_back();
      for (const char c : name) pattern += c == '.' ? std::string("[.]") : std::string(1, c);
    }
    add_missing_patterns(given.excluded, first_direction.excluded);
  }
  if (given.groups.empty()) {
    given.has_groups = given.has_groups && first_direction.has_groups;
    given.groups = first_direction.groups;
    add_missing_patterns(given.excluded_groups, first_direction.excluded_groups);
  }
  if (given.excluded_principals.empty()) {
    given.has_acls = given.has_acls && first_direction.has_acls;
    given.excluded_principals = first_direction.excluded_principals;
  }
  return given;
}

std::string describe_scope(const scope& of) {
  std::string out;
  const auto add = [&](std::string_view option, const std::vector<std::string>& values) {
    for (const std::string& one : values) out += fmt::format(" {} '{}'", option, one);
  };
  add("--topic", of.topics);
  add("--regex", of.patterns);
  add("--exclude", of.excluded);
  add("--only-groups", of.groups);
  add("--exclude-groups", of.excluded_groups);
  add("--exclude-principals", of.excluded_principals);
  if (!of.has_groups) out += " --no-groups";
  if (!of.has_acls) out += " --no-acls";
  return out.erase(0, 1);
}

result<name_filter::pattern_list> name_filter::compile(const std::vector<std::string>& lists, bool are_principals) {
  pattern_list out;
  for (const std::string& list : lists) {
    for (const std::string& text : split_pattern_list(list)) {
      MOLDAU_TRY_ASSIGN(auto compiled, values::java_pattern::compile(text));
      if (are_principals && !text.contains(':')) {
        MOLDAU_TRY_ASSIGN(compiled, values::java_pattern::compile("(?:User:)?(?:" + text + ")"));
      }
      out.emplace_back(text, std::move(compiled));
    }
  }
  return out;
}

result<bool> name_filter::matches_any(const pattern_list& patterns, const std::string& name) {
  for (const auto& [text, pattern] : patterns) {
    MOLDAU_TRY_ASSIGN(const bool is_match, pattern.matches(name));
    if (is_match) return true;
  }
  return false;
}

result<name_filter> name_filter::make_preferring_names(const scope& of) {
  name_filter out;
  out.names_.insert(of.topics.begin(), of.topics.end());
  MOLDAU_TRY_ASSIGN(out.patterns_, compile(of.patterns));
  MOLDAU_TRY_ASSIGN(out.excluded_, compile(of.excluded));
  return out;
}

result<name_filter> name_filter::make(const scope& of) {
  MOLDAU_TRY_ASSIGN(name_filter out, make_preferring_names(of));
  for (const std::string& name : of.topics) {
    MOLDAU_TRY_ASSIGN(const bool is_excluded, matches_any(out.excluded_, name));
    if (is_excluded) return fail(errc::invalid_argument, fmt::format("'{}' is both named and excluded", name));
  }
  return out;
}

result<name_filter> name_filter::of_principals(const scope& of) {
  name_filter out;
  MOLDAU_TRY_ASSIGN(out.excluded_, compile(of.excluded_principals, true));
  return out;
}

result<bool> name_filter::includes(const std::string& name) const {
  if (names_.contains(name)) return true;
  MOLDAU_TRY_ASSIGN(const bool is_excluded, matches_any(excluded_, name));
  if (is_excluded || (!excluded_prefix_.empty() && name.starts_with(excluded_prefix_))) return false;
  if (names_.empty() && patterns_.empty()) return true;
  return matches_any(patterns_, name);
}

std::vector<std::string> name_filter::report_unmatched(const std::set<std::string>& names,
                                                       std::string_view kind) const {
  std::vector<std::string> out;
  for (const pattern_list* list : {&patterns_, &excluded_}) {
    for (const auto& one : *list) {
      const auto is_match = [&](const std::string& name) { return one.second.matches(name).value_or(false); };
      if (std::ranges::none_of(names, is_match))
        out.push_back(fmt::format("the filter '{}' matches no {}", one.first, kind));
    }
  }
  return out;
}

}  // namespace moldau::copy
