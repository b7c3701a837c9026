#include "backup/restore_groups.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace moldau::backup {
namespace {

client::committed_offset plan_offset(const catalog& backup, const saved_group& group, const topic_partition& at) {
  const auto saved = group.offsets.find(at);
  client::committed_offset out = saved == group.offsets.end() ? client::committed_offset() : saved->second;
  out.offset = std::clamp(out.offset, backup.partition(at).start, backup.partition(at).end);
  return out;
}

result<std::map<topic_partition, offset>> read_present_offsets(const surroundings& with, const std::string& name,
                                                               bool is_share_group) {
  std::map<topic_partition, offset> out;
  if (is_share_group) {
    const auto present = with.wait_for_all(with.admin.share_group_offsets(name));
    if (!present && present.error().code == errc::group_id_not_found) return out;
    MOLDAU_TRY(present);
    for (const auto& [at, one] : *present) {
      if (one->start) out[at] = *one->start;
    }
    return out;
  }
  const auto present = with.time.wait(with.admin.group_offsets(name));
  if (!present && present.error().code == errc::group_id_not_found) return out;
  MOLDAU_TRY(present);
  for (const auto& [at, one] : *present) out[at] = one.offset;
  return out;
}

/// Whether the restore of an older backup gives the group this offset.
result<bool> is_restored_offset(const surroundings& with, older_backups& older, const std::string& name,
                                const topic_partition& at, offset present) {
  MOLDAU_TRY_ASSIGN(const std::vector<catalog>* all, older.get(with.store));
  return std::ranges::any_of(*all, [&](const catalog& one) {
    const auto group = one.groups.find(name);
    return group != one.groups.end() && group->second.topics.contains(at.topic) && one.has_partition(at) &&
           plan_offset(one, group->second, at).offset == present;
  });
}

result<void> restore_group(const surroundings& with, const catalog& backup, older_backups& older,
                           const std::string& name, const saved_group& group) {
  auto wanted = plan_offsets(backup, group);
  MOLDAU_TRY_ASSIGN(const auto present, read_present_offsets(with, name, group.is_share_group));
  std::size_t kept = 0;
  for (const auto& [at, own] : present) {
    const auto found = wanted.find(at);
    if (found == wanted.end()) continue;
    if (own != found->second.offset) {
      MOLDAU_TRY_ASSIGN(const bool is_restored, is_restored_offset(with, older, name, at, own));
      if (is_restored || own > backup.partition(at).end) continue;
      if (own < backup.partition(at).start) {
        found->second = {.offset = backup.partition(at).start};
        continue;
      }
      ++kept;
    }
    wanted.erase(found);
  }
  if (kept > 0) {
    with.note(fmt::format("the group '{}' keeps its own offsets in {} partition(s), which differ from the backup's",
                          name, kept));
  }
  std::vector<std::string> at_start;
  std::map<topic_partition, offset> starts;
  for (const auto& [at, position] : wanted) {
    starts[at] = position.offset;
    const auto saved = group.offsets.find(at);
    if (saved == group.offsets.end() ? position.offset < backup.partition(at).end
                                     : saved->second.offset < position.offset)
      at_start.push_back(name_of(at));
  }
  if (wanted.empty()) return {};
  MOLDAU_TRY(with.wait_for_all(group.is_share_group ? with.admin.alter_share_group_offsets(name, std::move(starts))
                                                    : with.admin.alter_group_offsets(name, std::move(wanted))));
  if (!at_start.empty()) {
    with.note(fmt::format("the group '{}' begins at the start of {}, where it had no offset or a deleted one", name,
                          join_some(at_start)));
  }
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

result<void> restore_offsets(const surroundings& with, const catalog& backup, older_backups& older) {
  errc code = errc::none;
  std::vector<std::string> failures;
  for (const auto& [name, group] : backup.groups) {
    const auto done = restore_group(with, backup, older, name, group);
    if (done) continue;
    code = done.error().code;
    failures.push_back(fmt::format("the offsets of the group '{}' can't be set: {}", name, done.error().message));
    // Each further group would wait for the same timeout.
    if (done.error().retriable()) return fail(code, join_some(failures, "; ") + ". Run the restore again");
  }
  if (failures.empty()) return {};
  return fail(code, join_some(failures, "; ") + ". Stop its members, and run the restore again");
}

}  // namespace moldau::backup
