#include "server/broker/quorum/metadata_files.hpp"

#include <fmt/format.h>

#include <array>
#include <map>

#include "core/base/topic_name.hpp"
#include "server/metadata/format.hpp"
#include "server/storage/file_names.hpp"

namespace moldau::broker {

std::string metadata_files::partition_directory() const {
  return rt::join_path(directory_, storage::partition_directory_name(base::metadata_topic, partition_id(0)));
}

std::string metadata_files::path_of(raft::snapshot_id id) const {
  return rt::join_path(partition_directory(), raft::snapshot_file_name(id));
}

rt::task<result<offset>> metadata_files::scan() {
  std::set<raft::snapshot_id> snapshots;
  const auto written_end = co_await world_.offload([&]() -> result<offset> {
    offset out{0};
    auto& files = world_.files();
    if (!files.exists(partition_directory())) return out;
    MOLDAU_TRY_ASSIGN(const auto entries, files.list(partition_directory()));
    std::set<offset> producers_known_at;
    std::set<offset> empty_segments;
    for (const auto& entry : entries) {
      if (raft::is_snapshot_leftover(entry.name)) {
        MOLDAU_TRY(files.remove(rt::join_path(partition_directory(), entry.name)));
      } else if (const auto id = raft::parse_snapshot_file_name(entry.name)) {
        snapshots.insert(*id);
      } else if (const auto at = storage::parse_segment_file_name(entry.name, storage::names::snapshot)) {
        producers_known_at.insert(*at);
      } else if (const auto base = storage::parse_segment_file_name(entry.name, storage::names::log)) {
        if (entry.size_bytes == 0) empty_segments.insert(*base);
      }
    }
    // A snapshot of the producers is written once all before it is on the disk: at a clean stop, and at a roll. Only
    // that Kafka syncs the one of a roll before the records, which it had told nobody of until then.
    for (const offset at : producers_known_at) {
      if (!empty_segments.contains(at)) out = at;
    }
    return out;
  });
  snapshots_ = std::move(snapshots);
  co_return written_end;
}

rt::task<result<shared_bytes>> metadata_files::read_snapshot(raft::snapshot_id id) {
  co_return co_await world_.offload([&] { return world_.files().read_file(path_of(id)); });
}

rt::task<result<void>> metadata_files::write_snapshot(raft::snapshot_id id, std::vector<shared_bytes> file) {
  const auto written = co_await world_.offload([&]() -> result<void> {
    auto& files = world_.files();
    const std::string path = path_of(id);
    const std::string part = path + ".part";
    {
      MOLDAU_TRY_ASSIGN(auto to, files.open(part, rt::open_mode::create_empty));
      const std::vector<bytes_view> pieces(file.begin(), file.end());
      MOLDAU_TRY(to->write_at(0, pieces));
      MOLDAU_TRY(to->sync());
    }
    MOLDAU_TRY(files.rename(part, path));
    return files.sync_directory(partition_directory());
  });
  if (written) snapshots_.insert(id);
  co_return written;
}

rt::task<result<std::optional<raft::snapshot_id>>> metadata_files::remove_old_snapshots(std::uint64_t log_bytes,
                                                                                        retention kept) {
  const std::int64_t now = world_.wall_ms();
  std::optional<raft::snapshot_id> oldest_left;
  const auto done = co_await world_.offload([&]() -> result<void> {
    auto& files = world_.files();
    MOLDAU_TRY_ASSIGN(const auto entries, files.list(partition_directory()));
    std::map<raft::snapshot_id, rt::directory_entry> snapshots;
    std::uint64_t total = log_bytes;
    for (const auto& entry : entries) {
      const auto id = raft::parse_snapshot_file_name(entry.name);
      if (!id) continue;
      total += entry.size_bytes;
      snapshots.emplace(*id, entry);
    }
    const auto too_much = [&](const rt::directory_entry& oldest) {
      return (kept.bytes >= 0 && total > static_cast<std::uint64_t>(kept.bytes)) ||
             (kept.ms >= 0 && now - oldest.modified_ms > kept.ms);
    };
    bool removed = false;
    while (snapshots.size() > 1 && too_much(snapshots.begin()->second)) {
      const auto oldest = snapshots.begin();
      MOLDAU_TRY(files.remove_all(rt::join_path(partition_directory(), oldest->second.name)));
      total -= oldest->second.size_bytes;
      snapshots.erase(oldest);
      removed = true;
    }
    if (removed) oldest_left = snapshots.begin()->first;
    return removed ? files.sync_directory(partition_directory()) : result<void>{};
  });
  if (!done) co_return std::unexpected<error>(done.error());
  if (oldest_left) snapshots_.erase(snapshots_.begin(), snapshots_.lower_bound(*oldest_left));
  co_return oldest_left;
}

rt::task<result<void>> metadata_files::remove_snapshots_before(offset end) {
  const auto kept = snapshots_.lower_bound({.end_offset = end});
  const std::vector<raft::snapshot_id> removed(snapshots_.begin(), kept);
  if (removed.empty()) co_return result<void>{};
  snapshots_.erase(snapshots_.begin(), kept);
  co_return co_await world_.offload([&]() -> result<void> {
    for (const raft::snapshot_id id : removed) MOLDAU_TRY(world_.files().remove_all(path_of(id)));
    return world_.files().sync_directory(partition_directory());
  });
}

rt::task<result<std::optional<std::string>>> metadata_files::read_marker(std::string_view name) {
  const std::string path = rt::join_path(partition_directory(), name);
  auto text = co_await world_.offload([&] { return world_.files().read_file(path); });
  if (text) co_return std::optional<std::string>(as_text(text->view()));
  if (text.error().code == errc::not_found) co_return std::optional<std::string>{};
  co_return std::unexpected<error>(std::move(text).error());
}

rt::task<result<void>> metadata_files::write_marker(std::string_view name, std::string text) {
  co_return co_await world_.offload(
      [&] { return world_.files().write_file_atomically(rt::join_path(partition_directory(), name), as_bytes(text)); });
}

rt::task<result<void>> metadata_files::remove_marker(std::string_view name) {
  co_return co_await world_.offload([&]() -> result<void> {
    const std::string path = rt::join_path(partition_directory(), name);
    if (!world_.files().exists(path)) return {};
    MOLDAU_TRY(world_.files().remove(path));
    return world_.files().sync_directory(partition_directory());
  });
}

rt::task<result<std::optional<raft::quorum_state>>> metadata_files::read_quorum_state() {
  const std::string path = rt::join_path(partition_directory(), raft::quorum_state_file_name);
  auto text = co_await world_.offload([&] { return world_.files().read_file(path); });
  if (!text) {
    if (text.error().code == errc::not_found) co_return std::optional<raft::quorum_state>{};
    co_return std::unexpected<error>(std::move(text).error());
  }
  auto state = raft::parse_quorum_state(as_text(text->view()));
  if (!state) co_return fail(state.error().code, fmt::format("{}: {}", path, state.error().message));
  co_return std::optional(*std::move(state));
}

rt::task<result<void>> metadata_files::write_quorum_state(std::string text) {
  co_return co_await world_.offload([&] {
    return world_.files().write_file_atomically(rt::join_path(partition_directory(), raft::quorum_state_file_name),
                                                as_bytes(text));
  });
}

rt::task<result<std::vector<shared_bytes>>> metadata_files::read_bootstrap() {
  // Kafka 4.4 formats them into the first snapshot (KIP-1170), and earlier releases into a file of their own.
  const std::array paths{path_of(raft::bootstrap_snapshot_id), rt::join_path(directory_, raft::bootstrap_file_name)};
  for (const std::string& path : paths) {
    auto content = co_await world_.offload([&] { return world_.files().read_file(path); });
    if (!content && content.error().code == errc::not_found) continue;
    if (!content) co_return std::unexpected<error>(std::move(content).error());
    auto records = metadata::read_bootstrap(*content);
    if (!records) co_return fail(records.error().code, fmt::format("{}: {}", path, records.error().message));
    if (!records->empty()) co_return records;
  }
  co_return std::vector<shared_bytes>{};
}

}  // namespace moldau::broker
