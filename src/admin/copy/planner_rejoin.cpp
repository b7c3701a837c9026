#include <fmt/format.h>

#include "admin/copy/messages.hpp"
#include "admin/copy/planner_parts.hpp"

namespace moldau::copy {
namespace {

/// The group's position in the history that both clusters share; `no_offset` if it has none.
offset find_shared_offset(const plan_request& asked, const std::string& group, const topic_partition& at,
                          offset present) {
  if (asked.before.unknown_readers.contains(at.topic)) return present;
  const std::vector<offset>& written = find_or_empty(find_or_empty(asked.before.offsets, group), at);
  if (asked.how == mode::end_rehearsal) return written.empty() ? no_offset : written.back();
  // An offset that has expired at the source is still a position in the shared history.
  return !written.empty() || find_or_empty(asked.source.groups, group).offsets.contains(at) ? present : no_offset;
}

offset_changes plan_rejoined_group(const plan_request& asked, const std::string& name, bool is_chosen,
                                   std::vector<std::string>& reports) {
  const group_offsets& group = asked.destination.groups.at(name);
  offset_changes out{.is_share_group = group.is_share_group};
  std::set<std::string> own_topics;
  std::set<std::string> changed_topics;
  for (const auto& [at, position] : group.offsets) {
    if (!asked.destination.topics.contains(at.topic)) continue;
    if (find_or_empty(asked.before.own_offsets, name).contains(at.topic)) {
      own_topics.insert(at.topic);
      continue;
    }
    const offset shared = is_chosen ? find_shared_offset(asked, name, at, position.offset) : position.offset;
    if (shared != position.offset) changed_topics.insert(at.topic);
    if (shared == position.offset || group.has_members) {
      out.claims[at] = position;
    } else if (shared == no_offset) {
      out.deletions.push_back(at);
    } else {
      out.claims[at] = {.offset = shared};
    }
  }
  out.keeps_own = !own_topics.empty();
  if (out.keeps_own && asked.source.groups.contains(name))
    reports.push_back(fmt::format("the group {} keeps its own offsets, and doesn't get the source's",
                                  describe_offsets(name, group, own_topics)));
  if (changed_topics.empty()) return out;
  if (group.has_members) {
    reports.push_back(
        fmt::format("the group '{}' has members, and keeps the offsets that it committed there. Stop them "
                    "and delete the group, or it may skip records after the next promotion",
                    name));
    return out;
  }
  // A share group's offsets are deleted by topic, so all of a changed topic are committed again.
  out.commits = out.claims;
  std::erase_if(out.commits, [&](const auto& one) { return !changed_topics.contains(one.first.topic); });
  reports.push_back("the commits that the source lacks are undone for the group " +
                    describe_offsets(name, group, changed_topics));
  return out;
}

}  // namespace

result<void> plan_rejoined_offsets(const plan_request& asked, plan& into) {
  MOLDAU_TRY_ASSIGN(const name_filter chosen, name_filter::of_groups(asked.filters));
  for (const auto& [name, group] : asked.destination.groups) {
    MOLDAU_TRY_ASSIGN(const bool is_chosen, chosen.includes(name));
    into.offsets[name] = plan_rejoined_group(asked, name, is_chosen && asked.filters.has_groups, into.reports);
  }
  return {};
}

std::string describe_offsets(const std::string& name, const group_offsets& group, const std::set<std::string>& topics) {
  std::string offsets;
  for (const auto& [partition, position] : group.offsets) {
    if (topics.contains(partition.topic))
      offsets += fmt::format("{}{} at {}", offsets.empty() ? "" : ", ", name_of(partition), position.offset.value());
  }
  return offsets.empty() ? offsets : fmt::format("'{}' ({})", name, offsets);
}

}  // namespace moldau::copy
