#include "server/storage/journal/replay.hpp"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "core/bytes/crc32c.hpp"
#include "server/storage/bulk_sync.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/journal/format.hpp"

namespace moldau::storage {
namespace {

replayed_folder without_journal(const marked_folder& folder) {
  return {
      .path = folder.path, .marker = folder.marker, .integrity = log_integrity::unsynced, .is_journal_missing = true};
}

/// Fills `into` with an entry's bytes from that position. False if the file lacks them or has others there.
result<bool> read_entry(rt::file& from, std::uint64_t position, const journal_entry& entry,
                        std::vector<std::byte>& into) {
  into.resize(entry.size_bytes);
  MOLDAU_TRY_ASSIGN(const std::size_t size, from.read_at(position, into));
  return size == into.size() && bytes::crc32c(into) == entry.checksum;
}

/// Bytes on a bad sector count as missing, since the journal has them. A second read confirms the sector's failure.
result<bool> read_from_segment(rt::file& segment, const journal_entry& entry, std::vector<std::byte>& into) {
  auto found = read_entry(segment, entry.segment_position, entry, into);
  if (found || found.error().code != errc::io_error) return found;
  if (read_entry(segment, entry.segment_position, entry, into)) return found;
  return false;
}

/// `entries` are those of the folder's marker, oldest first.
result<replayed_folder> replay_folder(rt::file_system& files, const marked_folder& folder, rt::file& lane,
                                      std::span<const journal_entry> entries, replay_mode mode,
                                      const bulk_sync* deferred) {
  replayed_folder out{.path = folder.path, .marker = folder.marker};
  if (entries.empty()) return out;
  const bool restores = mode == replay_mode::restore;
  const std::string path = rt::join_path(folder.path, segment_file_name(folder.marker.segment_base, names::log));
  auto opened = files.open(path, restores ? rt::open_mode::write : rt::open_mode::read);
  if (!opened && opened.error().code == errc::not_found) {
    out.integrity = log_integrity::incomplete;
    return out;
  }
  MOLDAU_TRY_ASSIGN(const auto segment, std::move(opened));
  MOLDAU_TRY_ASSIGN(std::uint64_t size, segment->size());
  std::vector<std::byte> content;
  for (const journal_entry& entry : entries) {
    // The bytes before an entry were durable when it was written: the file has been cut from outside.
    if (entry.segment_position > size) {
      out.integrity = log_integrity::incomplete;
      break;
    }
    MOLDAU_TRY_ASSIGN(const bool is_in_segment, read_from_segment(*segment, entry, content));
    if (!is_in_segment) {
      MOLDAU_TRY_ASSIGN(const bool is_whole, read_entry(lane, entry.journal_position, entry, content));
      if (!is_whole) {
        out.integrity =
            std::max(out.integrity, entry.is_in_newest_record ? log_integrity::torn : log_integrity::incomplete);
        continue;
      }
      out.restored_bytes += entry.size_bytes;
    }
    // Also if the segment has them: after a failed sync they may be in the page cache only, and count as clean.
    if (restores) MOLDAU_TRY(segment->write_at(entry.segment_position, content));
    size = std::max(size, entry.segment_position + entry.size_bytes);
  }
  if (restores) MOLDAU_TRY(deferred != nullptr ? deferred->adopt(*segment, path) : segment->sync_data());
  return out;
}

result<void> replay_lane(rt::file_system& files, const std::string& path, std::span<const marked_folder> folders,
                         replay_mode mode, const bulk_sync* deferred, std::vector<replayed_folder>& into) {
  auto opened = files.open(path, rt::open_mode::read);
  if (!opened && opened.error().code == errc::not_found) {
    for (const marked_folder& one : folders) into.push_back(without_journal(one));
    return {};
  }
  MOLDAU_TRY_ASSIGN(const auto lane, std::move(opened));
  MOLDAU_TRY_ASSIGN(journal_contents contents, read_journal(*lane));
  // A segment only grows, so this keeps each marker's entries in the order of their writes.
  std::ranges::sort(contents.entries, {},
                    [](const journal_entry& entry) { return std::pair(entry.marker_id, entry.segment_position); });
  for (const marked_folder& one : folders) {
    if (one.lane_id && contents.is_other_lane_than(*one.lane_id)) {
      into.push_back(without_journal(one));
      continue;
    }
    const auto entries = std::ranges::equal_range(contents.entries, one.marker.id, {}, &journal_entry::marker_id);
    MOLDAU_TRY_ASSIGN(replayed_folder done, replay_folder(files, one, *lane, entries, mode, deferred));
    const bool is_damaged = contents.lacks_records || (one.lane_id && contents.has_zeroed_blocks);
    if (is_damaged) done.integrity = std::max(done.integrity, log_integrity::unsynced);
    into.push_back(std::move(done));
  }
  return {};
}

}  // namespace

result<std::vector<marked_folder>> find_markers(rt::file_system& files, const std::string& folder) {
  std::vector<marked_folder> out;
  MOLDAU_TRY_ASSIGN(const auto entries, files.list(folder));
  for (const rt::directory_entry& entry : entries) {
    const auto marker = journal_marker::parse(entry.name);
    if (!marker) continue;
    const auto content = files.read_file(rt::join_path(folder, entry.name));
    // `log verify` may meet a running broker, which removes markers.
    if (!content && content.error().code == errc::not_found) continue;
    if (!content) return std::unexpected<error>(content.error());
    out.push_back({folder, *marker, parse_marker_content(as_text(*content))});
  }
  return out;
}

result<std::vector<replayed_folder>> replay_marked(rt::file_system& files, const std::string& directory,
                                                   std::span<const marked_folder> folders, replay_mode mode,
                                                   const bulk_sync* deferred) {
  std::map<unsigned, std::vector<marked_folder>> by_lane;
  for (const marked_folder& one : folders) by_lane[one.marker.lane].push_back(one);
  std::vector<replayed_folder> out;
  for (const auto& [lane, marked] : by_lane) {
    MOLDAU_TRY(replay_lane(files, rt::join_path(directory, journal_file_name(lane)), marked, mode, deferred, out));
  }
  return out;
}

result<std::vector<replayed_folder>> replay_journal(rt::file_system& files, const std::string& directory,
                                                    std::span<const std::string> folders, replay_mode mode) {
  std::vector<marked_folder> marked;
  for (const std::string& folder : folders) {
    MOLDAU_TRY_ASSIGN(const auto found, find_markers(files, folder));
    marked.insert(marked.end(), found.begin(), found.end());
  }
  return replay_marked(files, directory, marked, mode);
}

result<void> remove_journal(rt::file_system& files, const std::string& directory) {
  MOLDAU_TRY_ASSIGN(const auto entries, files.list(directory));
  bool has_removed = false;
  for (const rt::directory_entry& entry : entries) {
    if (entry.is_directory || !parse_journal_file_name(entry.name)) continue;
    MOLDAU_TRY(files.remove(rt::join_path(directory, entry.name)));
    has_removed = true;
  }
  return has_removed ? files.sync_directory(directory) : result<void>();
}

}  // namespace moldau::storage
