#include "admin/copy/planner.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "admin/copy/messages.hpp"
#include "admin/copy/planner_parts.hpp"
#include "core/base/assert.hpp"

namespace moldau::copy {
namespace {

void plan_quotas(const plan_request& asked, plan& into) {
  for (const auto& [entity, values] : asked.source.quotas) {
    const client::quota_values& present = find_or_empty(asked.destination.quotas, entity);
    for (const auto& [kind, value] : values) {
      if (!present.contains(kind) || present.at(kind) != value) into.quotas[entity][kind] = value;
    }
  }
  for (const auto& [entity, values] : asked.destination.quotas) {
    for (const auto& [kind, value] : values) {
      if (find_or_empty(asked.source.quotas, entity).contains(kind)) continue;
      into.reports.push_back(fmt::format("the quota {} of {} stays, although {} lacks it", kind,
                                         describe_entity(entity), asked.source_name));
    }
  }
}

/// Rules depend on each other, so a cluster that has any keeps them all.
void plan_rules(const plan_request& asked, plan& into) {
  const setting_values& present = asked.destination.rules;
  if (present == asked.source.rules) return;
  std::vector<std::string> named;
  for (const auto& [name, value] : asked.source.rules) {
    if (present.empty()) into.rules.push_back({.name = name, .value = value});
    named.push_back(fmt::format("{}={}", name, value));
  }
  if (present.empty()) {
    into.reports.push_back("the rules for topics now apply here too: " + join_some(named));
  } else if (!named.empty()) {
    into.reports.push_back(fmt::format("this cluster keeps its own rules for topics, although {} has {}",
                                       asked.source_name, join_some(named)));
  } else {
    for (const auto& [name, value] : present)
      into.reports.push_back(fmt::format("the rule {}={} stays, although {} lacks it", name, value, asked.source_name));
  }
}

/// Schemas are copied only as the records of their topic.
result<void> report_missing_schemas(const plan_request& asked, plan& into) {
  MOLDAU_TRY_ASSIGN(const name_filter chosen, name_filter::make(asked.filters));
  MOLDAU_TRY_ASSIGN(const bool are_copied, chosen.includes(std::string(registry_topic)));
  if (are_copied) return {};
  std::vector<std::string> different;
  std::vector<std::string> missing;
  for (const auto& [id, definition] : asked.source.schemas) {
    const auto found = asked.destination.schemas.find(id);
    if (found == asked.destination.schemas.end()) {
      missing.push_back(id);
    } else if (found->second != definition) {
      different.push_back(id);
    }
  }
  if (!different.empty()) {
    into.reports.push_back(
        fmt::format("warning: the destination has other schemas than {} under the ids {}. Its registry "
                    "decodes copied records with those ids wrongly. Copy such topics into an empty cluster, with {}",
                    asked.source_name, join_some(different), registry_topic));
  }
  if (!missing.empty()) {
    into.reports.push_back(
        fmt::format("warning: {} isn't copied, and the destination lacks the schemas with the ids {}. Records "
                    "with those ids can't be decoded, or are decoded wrongly once other schemas get the ids",
                    registry_topic, join_some(missing)));
  }
  return {};
}

}  // namespace

bool plan::has_changes() const {
  const auto moves_offsets = [](const auto& one) {
    return !one.second.commits.empty() || !one.second.deletions.empty();
  };
  const auto changes_settings = [](const auto& one) { return !one.second.changes.empty(); };
  return !topics.empty() || !acls.is_empty() || !quotas.empty() || !rules.empty() ||
         std::ranges::any_of(offsets, moves_offsets) || std::ranges::any_of(group_settings, changes_settings);
}

bool has_lost_state(const plan_request& asked) {
  const topic_table& topics = asked.source.topics;
  if (asked.before.copies.empty()) return topics.empty() && asked.source.acls.empty();
  const auto has_original = [&](const auto& one) {
    return topics.contains(one.first) && !are_different_topics(one.second, topics.at(one.first).id);
  };
  return asked.before.leftovers == asked.before.copies && std::ranges::none_of(asked.before.promoted, has_original);
}

result<plan> make_plan(const plan_request& asked) {
  MOLDAU_ASSERT(std::ranges::includes(asked.before.copies, asked.before.leftovers));
  const auto is_known = [&](part which) {
    return asked.source.parts.contains(which) && asked.destination.parts.contains(which);
  };
  plan out;
  if (asked.how == mode::end_rehearsal || asked.how == mode::go_back) {
    if (is_known(part::offsets)) MOLDAU_TRY(plan_rejoined_offsets(asked, out));
    return out;
  }
  // The ACLs depend on the planned offsets, and new topics on the ACLs.
  if (is_known(part::offsets) && asked.filters.has_groups) MOLDAU_TRY(plan_group_offsets(asked, out));
  if (is_known(part::acls) && asked.filters.has_acls) MOLDAU_TRY(plan_acls(asked, out));
  if (is_known(part::topics)) MOLDAU_TRY(plan_topics(asked, out));
  if (is_known(part::group_settings) && asked.filters.has_groups) MOLDAU_TRY(plan_group_settings(asked, out));
  if (is_known(part::schemas)) MOLDAU_TRY(report_missing_schemas(asked, out));
  if (is_known(part::quotas) && asked.how == mode::load) plan_quotas(asked, out);
  if (is_known(part::rules) && asked.how == mode::load) plan_rules(asked, out);
  return out;
}

}  // namespace moldau::copy
