#include "admin/backup/restore_groups.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/copy/applier.hpp"
#include "admin/copy/reader.hpp"

namespace moldau::backup {
namespace {

client::committed_offset plan_offset(const catalog& backup, const saved_group& group, const topic_partition& at) {
  const auto saved = group.offsets.find(at);
  client::committed_offset out = saved == group.offsets.end() ? client::committed_offset() : saved->second;
  if (!out.metadata.starts_with(copy::resume_format))
    out.offset = std::clamp(out.offset, backup.partition(at).start, backup.partition(at).end);
  return out;
}

result<copy::offset_map> read_present_offsets(const surroundings& with, const std::string& name, bool is_share_group) {
  MOLDAU_TRY_ASSIGN(auto group, copy::run_inline(copy::read_offsets(with.session(), name, is_share_group)));
  return std::move(group.offsets);
}

result<copy::plan> plan_group(const surroundings& with, const restore_planner& planner, const catalog& backup,
                              older_backups& older, const std::string& name, const pending_offsets& pending) {
  const saved_group& group = backup.groups.at(name);
  copy::description cluster{.parts = {copy::part::offsets}};
  copy::offset_map& present = cluster.groups[name].offsets;
  MOLDAU_TRY_ASSIGN(present, read_present_offsets(with, name, group.is_share_group));
  copy::ledger before;
  for (const auto& [at, wanted] : plan_offsets(backup, group)) {
    cluster.ranges[at] = {backup.partition(at).start, backup.partition(at).end};
    if (pending.contains(name, at)) before.pending_offsets[name].insert(at);
    if (!present.contains(at) || present.at(at).offset == wanted.offset) continue;
    MOLDAU_TRY_ASSIGN(const auto restored, older.get_restored(with.store, at.topic));
    for (const catalog* one : restored) {
      const auto earlier = one->groups.find(name);
      if (earlier != one->groups.end() && earlier->second.topics.contains(at.topic) && one->has_partition(at))
        before.offsets[name][at].push_back(plan_offset(*one, earlier->second, at).offset);
    }
  }
  return planner.plan(cluster, before);
}

result<void> restore_group(const surroundings& with, const std::string& name, const copy::plan& plan) {
  const copy::offset_changes& changes = plan.offsets.at(name);
  // A group with members refuses the renewals, and doesn't need them.
  auto renewed = copy::run_inline(copy::apply_offsets(with.session(), name, {.commits = changes.renewals}));
  if (!renewed && renewed.error().retriable()) return renewed;
  MOLDAU_TRY(copy::run_inline(copy::apply_offsets(with.session(), name, changes)));
  with.note_all(plan.reports);
  return {};
}

}  // namespace

std::map<topic_partition, client::committed_offset> plan_offsets(const catalog& backup, const saved_group& group) {
  std::map<topic_partition, client::committed_offset> out;
  for (const std::string& topic : group.topics) {
    for (topic_partition at{topic, partition_id(0)}; backup.has_partition(at); ++at.partition)
      out[at] = plan_offset(backup, group, at);
  }
  return out;
}

bool pending_offsets::contains(const std::string& group, const topic_partition& at) const {
  return topics.contains(at.topic) || (missing.contains(group) && missing.at(group).contains(at));
}

std::set<std::string> pending_offsets::all_topics() const {
  std::set<std::string> out = topics;
  for (const auto& [group, partitions] : missing) {
    for (const topic_partition& at : partitions) out.insert(at.topic);
  }
  return out;
}

result<void> find_missing_offsets(const surroundings& with, const catalog& backup, pending_offsets& into) {
  for (const auto& [name, group] : backup.groups) {
    if (std::ranges::includes(into.topics, group.topics)) continue;
    const auto present = read_present_offsets(with, name, group.is_share_group);
    // `restore_offsets` reports a refusal, as of a group of another type.
    if (!present && present.error().retriable()) return std::unexpected(present.error());
    for (const auto& [at, position] : plan_offsets(backup, group)) {
      if (present && !present->contains(at)) into.missing[name].insert(at);
    }
  }
  return {};
}

result<void> note_extra_offsets(const surroundings& with, const catalog& backup) {
  MOLDAU_TRY_ASSIGN(const auto listed, with.time.wait(with.admin.list_groups()));
  for (const client::listed_group& one : listed) {
    const auto present = read_present_offsets(with, one.id, one.protocol_type == "share");
    if (!present && present.error().retriable()) return std::unexpected(present.error());
    if (!present) continue;
    const auto saved = backup.groups.find(one.id);
    std::vector<std::string> extra;
    for (const auto& [at, position] : *present) {
      if (backup.topics.contains(at.topic) &&
          (saved == backup.groups.end() || !saved->second.topics.contains(at.topic)))
        extra.push_back(name_of(at));
    }
    if (!extra.empty())
      with.note(fmt::format("the group '{}' keeps its offsets in {}, although the backup lacks them", one.id,
                            join_some(extra)));
  }
  return {};
}

result<void> check_group_members(const surroundings& with, const restore_planner& planner, const catalog& backup,
                                 older_backups& older, const pending_offsets& pending) {
  if (backup.groups.empty()) return {};
  MOLDAU_TRY_ASSIGN(const auto listed, with.time.wait(with.admin.list_groups()));
  std::vector<std::string> running;
  for (const client::listed_group& one : listed) {
    if (!backup.groups.contains(one.id) || one.state == "Empty" || one.state == "Dead") continue;
    MOLDAU_TRY_ASSIGN(const copy::plan plan, plan_group(with, planner, backup, older, one.id, pending));
    if (plan.has_changes()) running.push_back(fmt::format("'{}'", one.id));
  }
  if (running.empty()) return {};
  return fail(errc::non_empty_group,
              fmt::format("nothing was changed, because the offsets of a running group can't be set. Stop the members "
                          "of {}, and run the restore again",
                          join_some(running)));
}

result<void> restore_offsets(const surroundings& with, const restore_planner& planner, const catalog& backup,
                             older_backups& older, const pending_offsets& pending, std::set<std::string>& unfinished) {
  errc code = errc::none;
  std::vector<std::string> failures;
  std::set<std::string> left;
  for (const auto& [name, group] : backup.groups) {
    const auto plan = plan_group(with, planner, backup, older, name, pending);
    const result<void> done = plan ? restore_group(with, name, *plan) : std::unexpected(plan.error());
    if (done) continue;
    left.insert(group.topics.begin(), group.topics.end());
    code = done.error().code;
    failures.push_back(fmt::format("the offsets of the group '{}' can't be set: {}", name, done.error().message));
    // Each further group would wait for the same timeout.
    if (done.error().retriable()) return fail(code, join_some(failures, "; ") + ". Run the restore again");
  }
  std::erase_if(unfinished, [&](const std::string& topic) { return !left.contains(topic); });
  if (failures.empty()) return {};
  return fail(code, join_some(failures, "; ") + ". Stop its members, and run the restore again");
}

}  // namespace moldau::backup
