#include "admin/operations/group_offsets.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "core/values/base64.hpp"

namespace moldau::operations {
namespace {

/// Kafka Streams' version 2 and a time, then no entries of Kafka's and moldau's format 1.
bool is_commit_of_streams(const std::string& metadata) {
  constexpr std::string_view signature{"\0\0\0\0\1", 5};
  constexpr std::size_t signature_at = 9;
  const std::string decoded = values::from_base64(metadata.substr(0, metadata.find(' '))).value_or("");
  return decoded.size() > signature_at && decoded.front() == 2 && decoded.substr(signature_at).starts_with(signature);
}

result<partition_offsets> list_offsets_at(client::admin& admin, const std::set<topic_partition>& partitions,
                                          client::offset_spec when) {
  std::map<topic_partition, client::offset_spec> wanted;
  for (const topic_partition& one : partitions) wanted[one] = when;
  MOLDAU_TRY_ASSIGN(const auto listed, admin.list_offsets(std::move(wanted)).get());
  partition_offsets out;
  for (const auto& [partition, found] : listed) {
    if (!found) return std::unexpected(found.error());
    out[partition] = found->offset;
  }
  return out;
}

}  // namespace

result<group_commits> share_start_offsets(client::admin& admin, const std::string& id) {
  group_commits out;
  const auto offsets = admin.share_group_offsets(id).get();
  if (!offsets && offsets.error().code == errc::group_id_not_found) return out;
  if (!offsets) return std::unexpected(offsets.error());
  for (const auto& [partition, at] : *offsets) {
    if (!at) return std::unexpected(at.error());
    out[partition].offset = at->start.value_or(no_offset);
  }
  return out;
}

result<std::set<topic_partition>> list_group_partitions(client::admin& admin, const group_commits& committed) {
  std::vector<std::string> names;
  for (const auto& [partition, at] : committed) {
    if (names.empty() || names.back() != partition.topic) names.push_back(partition.topic);
  }
  std::set<topic_partition> out;
  if (names.empty()) return out;
  MOLDAU_TRY_ASSIGN(const auto topics, admin.describe_topics(std::move(names)).get());
  for (const auto& [name, topic] : topics) {
    if (!topic && topic.error().code == errc::unknown_topic_or_partition) continue;
    if (!topic) return std::unexpected(topic.error());
    for (const client::described_partition& one : topic->partitions) out.insert({name, one.id});
  }
  return out;
}

result<reset_offsets> find_reset_offsets(client::admin& admin, reset_target wanted,
                                         const std::set<topic_partition>& partitions, const group_commits& committed) {
  using kind = reset_target::kind;
  reset_offsets out;
  MOLDAU_TRY_ASSIGN(out.starts, list_offsets_at(admin, partitions, client::offset_spec::earliest()));
  // The ends come first, so that a record that arrives meanwhile is never skipped for its time.
  MOLDAU_TRY_ASSIGN(out.ends, list_offsets_at(admin, partitions, client::offset_spec::latest()));
  partition_offsets times;
  if (wanted.to == kind::time) {
    MOLDAU_TRY_ASSIGN(times, list_offsets_at(admin, partitions, client::offset_spec::at(wanted.value)));
  }
  for (const topic_partition& one : partitions) {
    const offset start = out.starts.at(one);
    const offset end = out.ends.at(one) = std::max(out.ends.at(one), start);
    offset target = wanted.to == kind::earliest ? start : end;
    if (wanted.to == kind::time && times.at(one) != no_offset) target = times.at(one);
    if (wanted.to == kind::offset) target = offset(wanted.value);
    if (wanted.to == kind::shift) {
      const auto from = committed.find(one);
      if (from == committed.end() || from->second.offset == no_offset) continue;
      target = from->second.offset + std::min<std::int64_t>(wanted.value, end - from->second.offset);
    }
    out.targets[one] = std::clamp(target, start, end);
  }
  return out;
}

bool has_streams_state(const group_commits& committed) {
  return std::ranges::any_of(committed, [](const auto& each) { return is_commit_of_streams(each.second.metadata); });
}

reset_commits plan_reset(const std::string& group, const group_commits& committed, const partition_offsets& targets,
                         const std::string& notes, bool sets_stream_time) {
  reset_commits out;
  std::set<partition_id> moved_back;
  for (const auto& [partition, at] : targets) {
    out.commits[partition].offset = at;
    if (committed.contains(partition) && at < committed.at(partition).offset) moved_back.insert(partition.partition);
  }
  if (!has_streams_state(committed)) return out;
  if (!moved_back.empty()) {
    out.warning = fmt::format(
        "moving a Streams application back reopens its closed windows, and its stores count the records "
        "again that they have already taken; 'moldau streams reset {} --execute' starts with empty stores",
        group);
  }
  for (const auto& [partition, before] : committed) {
    // A task's times are in the commits of all its partitions, and its records may reach any task behind it.
    const bool rereads =
        moved_back.contains(partition.partition) || (!moved_back.empty() && partition.topic.starts_with(group + "-"));
    if (before.metadata.empty() || (!rereads && notes.empty() && !out.commits.contains(partition))) continue;
    out.commits.try_emplace(partition, before).first->second.metadata =
        rereads && !sets_stream_time ? "" : before.metadata + notes;
  }
  return out;
}

}  // namespace moldau::operations
