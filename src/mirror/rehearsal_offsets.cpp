#include "mirror/rehearsal_offsets.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "backup/workers.hpp"
#include "copy/applier.hpp"

namespace moldau::mirror {
namespace {

/// The offset that the group got from its promotion; `no_offset` if it got none.
offset find_promoted_offset(const stored_state& state, const std::string& group, const topic_partition& at) {
  const std::vector<offset>* written = find_written_offsets(state, group, at);
  if (written == nullptr) return no_offset;
  const auto& safe = state.groups.at(group_key(at.topic, group)).safe;
  const auto found = safe.find(at.partition.value());
  return found == safe.end() ? written->back() : std::min(written->back(), found->second.position);
}

copy::offset_changes plan_undo(const stored_state& state, const std::string& name, const group_offsets& group,
                               const std::set<std::string>& topics) {
  copy::offset_changes out{.is_share_group = group.is_share_group};
  std::set<std::string> changed_topics;
  for (const auto& [partition, position] : group.offsets) {
    if (!topics.contains(partition.topic)) continue;
    const promotion& promoted = state.promotions.at(partition.topic);
    if (!promoted.knows_own_groups || promoted.own_groups.contains(name)) continue;
    const offset earlier = find_promoted_offset(state, name, partition);
    if (earlier != position.offset) changed_topics.insert(partition.topic);
    if (earlier == no_offset) out.deletions.push_back(partition);
    if (earlier != no_offset)
      out.commits[partition] = earlier == position.offset ? position : client::committed_offset{.offset = earlier};
  }
  // A share group's offsets are deleted by topic, so all of a changed topic are committed again.
  std::erase_if(out.commits, [&](const auto& one) { return !changed_topics.contains(one.first.topic); });
  return out;
}

/// Only for the groups that the mirror from `link_cluster` in `state` has chosen.
rt::task<result<std::vector<std::string>>> undo_offsets(
    site& destination, const stored_state& state, std::string link_cluster, const std::set<std::string>& topics,
    group_snapshot& groups, std::function<copy::offset_changes(const std::string&, const group_offsets&)> make_plan) {
  std::vector<std::string> lines;
  const auto link = state.links.find(link_cluster);
  const scope copied = link == state.links.end() ? scope() : link->second.copied;
  if (!copied.has_groups) co_return lines;
  MOLDAU_CO_TRY_ASSIGN(const name_filter chosen, name_filter::of_groups(copied));
  for (auto& [name, group] : groups.groups) {
    MOLDAU_CO_TRY_ASSIGN(const bool is_chosen, chosen.includes(name));
    const copy::offset_changes plan = make_plan(name, group);
    if (!is_chosen || (plan.deletions.empty() && plan.commits.empty())) continue;
    if (group.has_members) {
      lines.push_back(
          fmt::format("the group '{}' has members, and keeps the offsets that it committed there. Stop them "
                      "and delete the group, or it may skip records after the next promotion",
                      name));
      continue;
    }
    // Only the commits are retried, since a deletion can't be repeated once it has removed the group.
    const copy::offset_changes deletions{.is_share_group = plan.is_share_group, .deletions = plan.deletions};
    const copy::offset_changes commits{.is_share_group = plan.is_share_group, .commits = plan.commits};
    MOLDAU_CO_TRY(co_await copy::apply_offsets(destination, name, deletions));
    MOLDAU_CO_TRY(co_await commit_sealed_offsets(destination, name, commits));
    lines.push_back("the commits that the source lacks are undone for the group " +
                    describe_offsets(name, group, topics));
    for (const topic_partition& one : plan.deletions) group.offsets.erase(one);
    for (const auto& [partition, position] : plan.commits) group.offsets[partition] = position;
  }
  co_return lines;
}

}  // namespace

std::string describe_offsets(const std::string& name, const group_offsets& group, const std::set<std::string>& topics) {
  std::string offsets;
  for (const auto& [partition, position] : group.offsets) {
    if (topics.contains(partition.topic))
      offsets +=
          fmt::format("{}{} at {}", offsets.empty() ? "" : ", ", backup::name_of(partition), position.offset.value());
  }
  return offsets.empty() ? offsets : fmt::format("'{}' ({})", name, offsets);
}

rt::task<result<std::vector<std::string>>> undo_rehearsal_offsets(site& destination, const stored_state& state,
                                                                  std::string source_cluster,
                                                                  const std::set<std::string>& topics,
                                                                  group_snapshot& groups) {
  return undo_offsets(destination, state, std::move(source_cluster), topics, groups,
                      [&state, &topics](const std::string& name, const group_offsets& group) {
                        return plan_undo(state, name, group, topics);
                      });
}

rt::task<result<std::vector<std::string>>> undo_uncopied_offsets(site& destination, const stored_state& at_source,
                                                                 const group_snapshot& copied,
                                                                 const std::set<std::string>& topics,
                                                                 group_snapshot& groups) {
  const auto plan = [&at_source, &copied, &topics](const std::string& name, const group_offsets& group) {
    copy::offset_changes out{.is_share_group = group.is_share_group};
    std::set<std::string> changed_topics;
    for (const auto& [partition, position] : group.offsets) {
      if (!topics.contains(partition.topic)) continue;
      // An offset that has expired at the source is still a position in the shared history.
      if ((copied.groups.contains(name) && copied.groups.at(name).offsets.contains(partition)) ||
          find_written_offsets(at_source, name, partition) != nullptr) {
        out.commits[partition] = position;
      } else {
        out.deletions.push_back(partition);
        changed_topics.insert(partition.topic);
      }
    }
    std::erase_if(out.commits, [&](const auto& one) { return !changed_topics.contains(one.first.topic); });
    return out;
  };
  return undo_offsets(destination, at_source, destination.id(), topics, groups, plan);
}

}  // namespace moldau::mirror
