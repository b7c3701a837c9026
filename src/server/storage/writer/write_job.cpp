#include "server/storage/writer/write_job.hpp"

#include <algorithm>
#include <cstddef>
#include <span>

#include "core/rt/cache_hints.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/segment.hpp"

namespace moldau::storage {
namespace {

/// Journaled bytes go to the disk in steps of this size, so that no late sync holds up the journal's writes for long.
constexpr std::uint64_t writeback_step_bytes = 512U << 10U;

void start_writeback(rt::file& file, std::uint64_t from, std::uint64_t to, bool is_journaled) {
  if (is_journaled) {
    from -= from % writeback_step_bytes;
    to -= to % writeback_step_bytes;
  }
  if (from == to) return;
  if (auto* const hints = dynamic_cast<rt::cache_hints*>(&file)) hints->start_writeback(from, to - from);
}

/// Returns false without disk space or a descriptor. The log then goes on syncing its own file.
result<bool> create_marker(rt::file_system& files, const std::string& directory, const journal_marker& marker,
                           std::uint64_t lane_id, bool syncs_folder) {
  const std::string path = rt::join_path(directory, marker.file_name());
  const auto created = [&]() -> result<void> {
    MOLDAU_TRY_ASSIGN(const auto file, files.open(path, rt::open_mode::create));
    const std::string content = encode_marker_content(lane_id);
    MOLDAU_TRY(file->write_at(0, as_bytes(content)));
    MOLDAU_TRY(file->sync());
    return syncs_folder ? files.sync_directory(directory) : result<void>();
  }();
  if (created) return true;
  if (created.error().code != errc::disk_full && created.error().code != errc::would_block) {
    return std::unexpected<error>(created.error());
  }
  MOLDAU_TRY(remove_files(files, {path}));
  return false;
}

result<void> create_next_segment(rt::file_system& files, write_job& job, segment& next) {
  // Otherwise a power cut could keep the new segment and lose the end of the previous one. Recovery can't tell such a
  // gap from one that compaction left.
  for (const auto& earlier : job.unsynced) {
    if (const auto file = earlier->log_file.get()) {
      MOLDAU_TRY(file->sync_data());
      // The next segment takes its descriptor, so that all logs can roll at once.
      earlier->is_synced_by_roll = true;
      earlier->log_file.close();
    } else {
      job.found_closed.push_back(earlier);
    }
  }
  job.unsynced.clear();
  // The folder is synced with the new files.
  if (job.marker_to_remove) {
    MOLDAU_TRY(remove_files(files, {rt::join_path(next.directory(), job.marker_to_remove->file_name())}));
  }
  return create_segment_files(files, next);
}

result<void> reserve_ahead(rt::file& file, segment& in, std::uint64_t from, std::uint64_t end,
                           std::uint64_t step_bytes_max) {
  // Steps grow with the segment, so that a thousand small logs don't reserve a thousand large steps.
  const std::uint64_t step = std::clamp<std::uint64_t>(end, 64U << 10U, step_bytes_max);
  MOLDAU_TRY(file.reserve(from, end - from + step));
  in.reserved = end + step;
  return {};
}

}  // namespace

result<void> write_job::run(rt::file_system& files, const std::string& directory, const storage_options& storage) {
  if (marker_to_create) {
    MOLDAU_TRY_ASSIGN(is_marker_created, create_marker(files, directory, *marker_to_create, lane_id, !epochs));
  }
  // Its sync of the folder serves the marker too.
  if (epochs) {
    MOLDAU_TRY(files.write_file_atomically(rt::join_path(directory, names::leader_epochs), as_bytes(*epochs)));
  }
  std::vector<bytes_view> parts;
  for (std::size_t i = 0; i < writes.size();) {
    segment& to = *writes[i].to;
    const std::uint64_t from = writes[i].position;
    std::uint64_t until = from;
    parts.clear();
    for (; i < writes.size() && writes[i].to.get() == &to && writes[i].position == until; ++i) {
      if (writes[i].bytes.empty()) continue;
      parts.push_back(writes[i].bytes);
      until += writes[i].bytes.size();
    }
    if (!to.created) MOLDAU_TRY(create_next_segment(files, *this, to));
    unsynced.push_back(writes[i - 1].to);
    std::shared_ptr<rt::file> file = to.log_file.get();
    if (file == nullptr) {
      MOLDAU_TRY_ASSIGN(file, to.log_file.open(files, to.path(names::log), rt::open_mode::write));
    }
    if (storage.reserve_step_bytes > 0 && until > to.reserved) {
      MOLDAU_TRY(reserve_ahead(*file, to, from, until, storage.reserve_step_bytes));
    }
    if (until == from) continue;
    MOLDAU_TRY(file->write_at(from, parts));
    // With `write_while_syncing`, many small writes share one sync.
    if (!storage.write_while_syncing && !defers_writeback) start_writeback(*file, from, until, is_journaled);
  }
  return {};
}

void write_job::clear() {
  writes.clear();
  epochs.reset();
  unsynced.clear();
  marker_to_create.reset();
  marker_to_remove.reset();
  is_journaled = is_marker_created = false;
  found_closed.clear();
}

}  // namespace moldau::storage
