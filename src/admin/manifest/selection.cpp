#include "admin/manifest/selection.hpp"

#include <fmt/format.h>
#include <fnmatch.h>

#include <algorithm>

namespace moldau::manifest {

bool matches_pattern(const resource_id& pattern, const resource_id& id) {
  if (pattern.first != id.first) return false;
  const bool is_by_name = id.first == kind::user && !pattern.second.starts_with("CN=");
  return fnmatch(pattern.second.c_str(), (is_by_name ? name_in_files(id.second) : id.second).c_str(), 0) == 0;
}

result<selection> selection::parse(const std::vector<std::string>& scopes) {
  selection out;
  for (const std::string& scope : scopes) {
    const std::size_t colon = scope.find(':');
    std::string word = scope.substr(0, colon);
    if (word.ends_with('s')) word.pop_back();
    const auto* const found = std::ranges::find(kind_names, word);
    if (found == kind_names.end() || colon == std::string::npos || colon + 1 == scope.size()) {
      return fail(errc::invalid_argument,
                  fmt::format("'{}' is no scope: write topic, user or connector with a pattern, such as 'topic:shop-*'",
                              scope));
    }
    out.patterns.emplace_back(static_cast<kind>(found - kind_names.begin()), scope.substr(colon + 1));
  }
  return out;
}

bool selection::includes(kind type, const std::string& name) const {
  const resource_id id{type, name};
  return names.contains(id) ||
         std::ranges::any_of(patterns, [&](const resource_id& one) { return matches_pattern(one, id); });
}

bool selection::has_kind(kind type) const {
  const auto is_of_kind = [&](const resource_id& one) { return one.first == type; };
  return std::ranges::any_of(patterns, is_of_kind) || std::ranges::any_of(names, is_of_kind);
}

std::vector<std::string> selection::report_unmatched(const std::set<resource_id>& existing) const {
  std::vector<std::string> out;
  for (const resource_id& pattern : patterns) {
    const auto is_match = [&](const resource_id& id) { return matches_pattern(pattern, id); };
    if (pattern.second == "*" || std::ranges::any_of(existing, is_match)) continue;
    out.push_back(fmt::format("no {} matches '{}', where * stands for any text",
                              kind_names.at(std::to_underlying(pattern.first)), pattern.second));
  }
  return out;
}

std::set<resource_id> list_ids(const resources& all) {
  std::set<resource_id> out;
  for (const auto& [name, one] : all.topics) out.emplace(kind::topic, name);
  for (const auto& [name, one] : all.users) out.emplace(kind::user, name);
  for (const auto& [name, one] : all.connectors) out.emplace(kind::connector, name);
  return out;
}

}  // namespace moldau::manifest
