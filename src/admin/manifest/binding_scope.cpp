#include "admin/manifest/binding.hpp"

#include <fmt/format.h>
#include <fnmatch.h>

#include <algorithm>
#include <cctype>
#include <tuple>
#include <utility>

#include "admin/copy/acl_matching.hpp"
#include "admin/copy/messages.hpp"
#include "admin/manifest/connector_topics.hpp"

namespace moldau::manifest {
namespace {

/// One name, or all names that begin with `text`.
struct name_range {
  std::string text;
  bool is_prefix = false;
};

name_range range_of_pattern(const std::string& pattern) {
  const std::size_t wildcard = pattern.find_first_of("*?[\\");
  return {pattern.substr(0, wildcard), wildcard != std::string::npos};
}

name_range range_of_alternative(std::string_view regex) {
  if (regex.starts_with('^')) regex.remove_prefix(1);
  name_range out;
  while (!regex.empty() && regex != "$") {
    const bool is_escaped = regex.starts_with("\\.") || regex.starts_with("\\-");
    const char letter = regex[is_escaped ? 1 : 0];
    if (!is_escaped && std::isalnum(static_cast<unsigned char>(letter)) == 0 && letter != '-' && letter != '_') {
      // These make the letter before them optional.
      if (std::string_view("?*{").contains(letter) && !out.text.empty()) out.text.pop_back();
      out.is_prefix = true;
      break;
    }
    out.text += letter;
    regex.remove_prefix(is_escaped ? 2 : 1);
  }
  return out;
}

/// Together they include every name that the expression matches.
std::vector<name_range> ranges_of_regex(std::string_view regex) {
  // Quotations could hide the brackets that are counted here.
  if (regex.contains("\\Q")) return {{"", true}};
  std::vector<name_range> out;
  std::size_t start = 0;
  int groups = 0;
  bool is_in_class = false;
  for (std::size_t at = 0; at < regex.size(); ++at) {
    const char letter = regex[at];
    if (letter == '\\') ++at;
    if (letter == '[' || letter == ']') is_in_class = letter == '[';
    if (is_in_class) continue;
    if (letter == '(' || letter == ')') groups += letter == '(' ? 1 : -1;
    if (letter != '|' || groups > 0) continue;
    out.push_back(range_of_alternative(regex.substr(start, at - start)));
    start = at + 1;
  }
  out.push_back(range_of_alternative(regex.substr(start)));
  return out;
}

std::vector<std::string> patterns_for(const binding& bound, std::string_view type) {
  std::vector<std::string> out;
  if (type == "connector" && bound.workers.empty()) return out;
  for (const auto& [of, pattern] : bound.scope) {
    if (of.empty() || of == type) out.push_back(pattern);
  }
  return out;
}

std::string_view name_of_kind(kind type) {
  return kind_names.at(std::to_underlying(type));
}

bool owns_all(const binding& bound, std::string_view type, const name_range& names) {
  return std::ranges::any_of(patterns_for(bound, type), [&](const std::string& pattern) {
    const bool is_open_ended = pattern.ends_with('*') && !pattern.ends_with("\\*");
    return (is_open_ended || !names.is_prefix) && fnmatch(pattern.c_str(), names.text.c_str(), 0) == 0;
  });
}

bool implies_operation(client::acl_operation granted, client::acl_operation wanted) {
  using enum client::acl_operation;
  return granted == wanted || granted == all || (wanted == describe && (granted == read || granted == write));
}

bool permits(const binding& bound, const client::acl_binding& acl) {
  using enum client::acl_resource;
  // Every producer may do this anyway, and Strimzi's older examples grant it.
  if (acl.resource == cluster && acl.operation == client::acl_operation::idempotent_write) return true;
  const bool is_prefix = acl.pattern == client::acl_pattern::prefixed;
  const name_range names = acl.name == "*" && !is_prefix ? name_range{"", true} : name_range{acl.name, is_prefix};
  const char* const type = acl.resource == topic              ? "topic"
                           : acl.resource == group            ? "group"
                           : acl.resource == transactional_id ? "transactionalId"
                                                              : nullptr;
  if (type != nullptr && owns_all(bound, type, names)) return true;
  return std::ranges::any_of(bound.grants, [&](const client::acl_binding& grant) {
    return copy::includes_resources(grant, acl) && implies_operation(grant.operation, acl.operation);
  });
}

bool permits_names(const binding& bound, client::acl_resource type, const name_range& names,
                   client::acl_operation operation) {
  const bool is_any = names.is_prefix && names.text.empty();
  return permits(bound,
                 {.resource = type,
                  .name = is_any ? "*" : names.text,
                  .pattern = names.is_prefix && !is_any ? client::acl_pattern::prefixed : client::acl_pattern::literal,
                  .operation = operation});
}

/// A connector acts with the worker's rights, so its settings are grants too.
void check_connector_scope(const binding& bound, const std::string& name, const connector& one,
                           std::vector<std::string>& out) {
  using client::acl_operation;
  const auto refuse = [&](const std::string& setting, std::string_view cause) {
    out.push_back(fmt::format("{}: connector {} {}", one.at.of(setting), name, cause));
  };
  for (const topic_use& use : list_topic_uses(name, one.config)) {
    if (use.type == topic_use::access::mention) continue;
    const bool reads = use.type == topic_use::access::read;
    const auto is_permitted = [&](const name_range& names) {
      return permits_names(bound, client::acl_resource::topic, names,
                           reads ? acl_operation::read : acl_operation::write);
    };
    const auto ranges = use.is_regex() ? ranges_of_regex(use.pattern) : std::vector{range_of_pattern(use.pattern)};
    if (std::ranges::all_of(ranges, is_permitted)) continue;
    refuse(use.setting,
           use.is_unknown ? "may write any topic. Begin the names with a prefix of the scope, by its own setting or in "
                            "a RegexRouter's replacement"
                          : fmt::format("{} {}, which isn't within the scope or the grants of {}",
                                        reads ? "reads" : "writes", use.pattern, bound.at.path));
  }
  for (const auto& [setting, type, operation] :
       {std::tuple("consumer.override.group.id", client::acl_resource::group, acl_operation::read),
        std::tuple("producer.override.transactional.id", client::acl_resource::transactional_id,
                   acl_operation::write)}) {
    const auto given = one.config.find(setting);
    if (given != one.config.end() && !permits_names(bound, type, {given->second}, operation))
      refuse(setting, fmt::format("has a {} outside the scope of {}", setting, bound.at.path));
  }
}

}  // namespace

bool is_in_scope(const binding& bound, const resource_id& id) {
  return std::ranges::any_of(patterns_for(bound, name_of_kind(id.first)),
                             [&](const std::string& pattern) { return matches_pattern({id.first, pattern}, id); });
}

bool is_claimed_by(const binding& other, const binding& own, const resource_id& id) {
  const auto narrowest = [&](const binding& bound) {
    std::size_t out = 0;
    for (const std::string& pattern : patterns_for(bound, name_of_kind(id.first))) {
      const name_range names = range_of_pattern(pattern);
      if (matches_pattern({id.first, pattern}, id)) out = std::max(out, names.text.size() + (names.is_prefix ? 0 : 1));
    }
    return out;
  };
  return is_in_scope(other, id) && narrowest(other) >= narrowest(own);
}

result<selection> parse_pruning(std::vector<std::string> scopes, const std::optional<binding>& bound) {
  const bool has_all = std::erase(scopes, "all") > 0;
  MOLDAU_TRY_ASSIGN(selection out, selection::parse(scopes));
  if (!has_all) return out;
  if (!bound) {
    return fail(errc::invalid_argument, fmt::format("--prune all needs a folder with a {}. Add one, or give a scope "
                                                    "such as 'topic:shop-*'",
                                                    binding_kind));
  }
  for (const kind type : {kind::topic, kind::user, kind::connector}) {
    for (const std::string& pattern : patterns_for(*bound, name_of_kind(type))) {
      // As a pattern, a topic's plain name would also allow changes that delete its records.
      if (type == kind::topic && !range_of_pattern(pattern).is_prefix) {
        out.names.emplace(type, pattern);
      } else {
        out.patterns.emplace_back(type, pattern);
      }
    }
  }
  return out;
}

std::vector<std::string> check_scope(const resources& files, const selection& prune) {
  std::vector<std::string> out;
  if (!files.binding) return out;
  const binding& bound = *files.binding;
  const auto describe_outside = [&](kind type) {
    return type == kind::connector && bound.workers.empty() ? "needs a 'worker' in " + bound.at.path
                                                            : "is outside the scope of " + bound.at.path;
  };
  const auto check_names = [&](kind type, const auto& all) {
    for (const auto& [name, one] : all) {
      if (!is_in_scope(bound, {type, name}))
        out.push_back(fmt::format("{}: {} {}", one.at.of(), describe({type, name}), describe_outside(type)));
    }
  };
  check_names(kind::topic, files.topics);
  check_names(kind::user, files.users);
  check_names(kind::connector, files.connectors);
  for (const auto& [name, one] : files.users) {
    for (const client::acl_binding& acl : one.acls) {
      if (permits(bound, acl)) continue;
      const std::string text = copy::describe_acl(acl);
      out.push_back(fmt::format("{}: the ACL {} isn't within the scope or the grants of {}", one.at.of(text), text,
                                bound.at.path));
    }
  }
  for (const auto& [name, one] : files.connectors) check_connector_scope(bound, name, one, out);
  for (const auto& [type, pattern] : prune.patterns) {
    const std::string_view word = name_of_kind(type);
    if (std::ranges::count(patterns_for(bound, word), pattern) == 0 &&
        !owns_all(bound, word, range_of_pattern(pattern)))
      out.push_back(fmt::format("--prune '{}:{}' {}", word, pattern, describe_outside(type)));
  }
  return out;
}

}  // namespace moldau::manifest
