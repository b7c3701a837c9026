#include "admin/backup/earlier_copies.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace moldau::backup {
namespace {

bool is_same_series(const catalog& one, const catalog& other) {
  return one.cluster_id == other.cluster_id && one.choice() == other.choice();
}

/// An earlier backup of the same topics has more to share than the newest. Damaged ones are passed over.
result<catalog> read_previous(const surroundings& with, std::vector<std::string> ids, const catalog& next) {
  archive& store = with.store;
  auto readable = store.read_catalog(ids.back());
  while (!readable && readable.error().code == errc::corrupt_message) {
    with.note(readable.error().message + ". The new backup doesn't build on it");
    ids.pop_back();
    if (ids.empty()) return catalog();
    readable = store.read_catalog(ids.back());
  }
  MOLDAU_TRY_ASSIGN(catalog newest, std::move(readable));
  if (newest.cluster_id != next.cluster_id) {
    return fail(
        errc::inconsistent_cluster_id,
        fmt::format("the newest backup there is of the cluster {}, and this one is {}. Give each cluster a URL of "
                    "its own, or add --full if this cluster replaces the other",
                    newest.cluster_id, next.cluster_id));
  }
  for (auto id = ids.rbegin() + 1; id != ids.rend() && !is_same_series(newest, next); ++id) {
    auto found = store.read_catalog(*id);
    if (found && is_same_series(*found, next)) return found;
  }
  return newest;
}

void add_copies(const catalog& of, partition_copy::origin from, const std::function<bool(const piece&)>& is_usable,
                earlier_copies& into, std::vector<std::string>& unusable) {
  for (const topic_partition& at : partitions_of(of.topics)) {
    const saved_topic& topic = of.topics.at(at.topic);
    const saved_partition& saved = of.partition(at);
    if (!saved.last_batch || topic.id.is_zero()) continue;
    if (!std::ranges::all_of(saved.pieces, is_usable)) {
      unusable.push_back(name_of(at));
      continue;
    }
    // A checkpoint also lists the partitions that its run hadn't come to.
    if (const auto known = into.partitions.find(at); known != into.partitions.end() && known->second.saved == saved)
      continue;
    into.partitions[at] = {.topic = topic.id,
                           .saved = saved,
                           .from = from,
                           .since_ms = of.began_ms,
                           .tombstone_retention_ms = shortest_tombstone_retention(topic)};
  }
}

}  // namespace

std::optional<std::int64_t> shortest_tombstone_retention(const saved_topic& of, std::optional<std::int64_t> known) {
  if (!of.has_policy("compact")) return known;
  const auto found = of.retention.find("delete.retention.ms");
  const std::int64_t own = found == of.retention.end() ? 0 : std::strtoll(found->second.c_str(), nullptr, 10);
  return std::min(own, known.value_or(own));
}

result<earlier_copies> find_earlier_copies(const surroundings& with, const catalog& next, bool is_full) {
  MOLDAU_TRY_ASSIGN(const auto ids, with.store.list_backups());
  if (!ids.empty() && next.id <= ids.back())
    return fail(errc::invalid_argument, fmt::format("this machine's clock is behind the backup {}", ids.back()));
  catalog previous;
  if (!ids.empty() && !is_full) {
    MOLDAU_TRY_ASSIGN(previous, read_previous(with, ids, next));
  }
  earlier_copies out{.has_same_choice = is_same_series(previous, next)};
  for (const auto& [name, topic] : previous.topics) out.topics.insert(name);
  catalog interrupted;
  MOLDAU_TRY_ASSIGN(const auto checkpoints, with.store.list_checkpoints());
  for (const std::string& id : checkpoints) {
    auto found = with.store.read_checkpoint(id);
    if (!found || id >= next.id || !is_same_series(*found, next)) continue;
    out.checkpoints.push_back(id);
    if (!out.has_same_choice || id > previous.id) interrupted = *std::move(found);
  }
  if (previous.topics.empty() && interrupted.topics.empty()) return out;

  MOLDAU_TRY_ASSIGN(const auto stored, with.store.list_pieces());
  const auto is_usable = [&](const piece& one) {
    return stored.contains(one.key) && (!is_full || ids.empty() || backup_id_of(one.key) > ids.back());
  };
  std::vector<std::string> unusable;
  add_copies(previous, partition_copy::origin::earlier_backup, is_usable, out, unusable);
  if (!unusable.empty()) with.note(fmt::format("objects of {} are missing, so it is copied anew", join_some(unusable)));
  add_copies(interrupted, partition_copy::origin::interrupted_backup, is_usable, out, unusable);
  if (!interrupted.topics.empty()) with.note(fmt::format("resuming the interrupted backup {}", interrupted.id));
  return out;
}

}  // namespace moldau::backup
