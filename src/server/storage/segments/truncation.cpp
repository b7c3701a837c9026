#include "server/storage/segments/truncation.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "core/base/assert.hpp"
#include "server/storage/batch_walk.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/locate.hpp"
#include "server/storage/segment.hpp"
#include "server/storage/segments/set_aside.hpp"

namespace moldau::storage {
namespace {

/// Cuts a segment's files so that no batch reaches `end`. Its indexes are in their files. Blocks.
result<void> cut_segment(rt::file_system& files, segment& in, offset end) {
  MOLDAU_TRY_ASSIGN(const auto file, in.log_file.open(files, in.path(names::log), rt::open_mode::write));
  MOLDAU_TRY_ASSIGN(const std::uint64_t size, file->size());
  // A segment that is emptied isn't read, nor are its indexes: they may be damaged.
  std::optional<batch_info> beyond = batch_info{.base = in.base, .last = in.base};
  if (end > in.base) {
    MOLDAU_TRY_ASSIGN(const offset_position floor, sealed_floor(files, in, access::blocking, end - 1, size));
    MOLDAU_TRY_ASSIGN(beyond, seek_batch(*file, access::blocking, floor.position, size, end));
  }
  if (!beyond) return {};
  MOLDAU_TRY(file->truncate(beyond->position));
  MOLDAU_TRY(file->sync_data());
  if (end <= in.base) return write_indexes(files, in, {});

  MOLDAU_TRY_ASSIGN(const auto offsets, read_index_file(files, in.path(names::offset_index), offset_index::entry_size));
  MOLDAU_TRY_ASSIGN(const auto times, read_index_file(files, in.path(names::time_index), time_index::entry_size));
  index_write kept;
  auto positions = offset_index::parse(offsets, in.base, beyond->position);
  positions.truncate(end - 1, beyond->position);
  kept.offsets = positions.encode();
  kept.times = time_index::parse(times, in.base, end).encode();
  const auto first_gone = std::ranges::lower_bound(in.aborted, beyond->base, {}, &aborted_entry::last_offset);
  kept.aborted_at = static_cast<std::uint64_t>(first_gone - in.aborted.begin()) * aborted_entry::size;
  return write_indexes(files, in, kept);
}

/// Removes whole segments, each durably before the next lower one, so that a power cut leaves no gap. Blocks.
result<void> remove_from_the_top(rt::file_system& files, const segment_list& all, std::optional<offset> set_aside_to) {
  for (auto one = all.rbegin(); one != all.rend(); ++one) {
    const segment& gone = **one;
    if (set_aside_to && gone.size > 0) {
      MOLDAU_TRY(set_segment_aside(files, gone.directory(), gone.base, *set_aside_to));
      set_aside_to = gone.base;
      continue;
    }
    MOLDAU_TRY(take_segment_away(files, gone.directory(), gone.base,
                                 [&](const std::string& path) { return files.remove(path); }));
  }
  return {};
}

/// Sets a segment's records aside, and gives it an empty `.log` file.
result<void> replace_log_file(rt::file_system& files, const segment& in, offset end) {
  MOLDAU_TRY(set_log_file_aside(files, in.directory(), in.base, end));
  MOLDAU_TRY(files.sync_directory(in.directory()));
  MOLDAU_TRY(files.open(in.path(names::log), rt::open_mode::create));
  return files.sync_directory(in.directory());
}

result<void> remove_snapshots_above(rt::file_system& files, const std::string& directory, offset end) {
  MOLDAU_TRY_ASSIGN(const auto entries, files.list(directory));
  std::vector<std::string> gone;
  for (const auto& entry : entries) {
    const auto at = parse_segment_file_name(entry.name, names::snapshot);
    if (at && *at > end) gone.push_back(rt::join_path(directory, entry.name));
  }
  return remove_files(files, gone);
}

}  // namespace

result<void> check_cut(rt::file_system& files, const segment_set::cut& cut) {
  segment& in = *cut.last;
  MOLDAU_TRY_ASSIGN(const auto file, in.log_file.open(files, in.path(names::log), rt::open_mode::write));
  MOLDAU_TRY_ASSIGN(const std::uint64_t size, file->size());
  batch_walk walk(*file, 0, size);
  offset next = in.base;
  // One batch more: only that shows whether the offsets of the one before are too high.
  for (bool is_behind_cut = false; !is_behind_cut && walk.next_position() < size;) {
    is_behind_cut = next > cut.end;
    MOLDAU_TRY_ASSIGN(const auto batch, walk.next_header());
    if (!batch) return fail(errc::corrupt_message, "a batch reaches past the end of its segment");
    if (batch->base_offset() < next || batch->last_offset() >= cut.last_end) {
      return fail(errc::corrupt_message, "a batch's offset is wrong");
    }
    next = batch->next_offset();
  }
  return {};
}

result<void> apply_cut(rt::file_system& files, const segment_set::cut& cut, bool lowers_start,
                       std::optional<offset> set_aside_to) {
  MOLDAU_ASSERT(!set_aside_to || cut.end == cut.last->base);
  const std::string& directory = cut.last->directory();
  // The summary and the snapshots go first, or they would tell a later start of batches that are gone.
  if (lowers_start) MOLDAU_TRY(remove_files(files, {rt::join_path(directory, names::summary)}));
  MOLDAU_TRY(remove_snapshots_above(files, directory, cut.end));
  MOLDAU_TRY(files.sync_directory(directory));
  MOLDAU_TRY(remove_from_the_top(files, cut.removed, set_aside_to));
  if (set_aside_to && cut.last->size > 0) {
    MOLDAU_TRY(replace_log_file(files, *cut.last, cut.last_end));
    return write_indexes(files, *cut.last, {});
  }
  return cut_segment(files, *cut.last, cut.end);
}

result<void> remove_all_segments(rt::file_system& files, const std::string& directory, const segment_list& all,
                                 offset start, std::span<const std::byte> producers,
                                 std::optional<offset> set_aside_to) {
  MOLDAU_TRY(
      remove_files(files, {rt::join_path(directory, names::leader_epochs), rt::join_path(directory, names::summary)}));
  MOLDAU_TRY(remove_from_the_top(files, all, set_aside_to));
  MOLDAU_TRY(remove_snapshots_above(files, directory, no_offset));
  if (!producers.empty()) {
    // The snapshot comes first: after a crash, a segment at `start` must not be found without it.
    MOLDAU_TRY(
        files.write_file_atomically(rt::join_path(directory, segment_file_name(start, names::snapshot)), producers));
    segment first(directory, start);
    MOLDAU_TRY(create_segment_files(files, first));
  }
  return files.sync_directory(directory);
}

}  // namespace moldau::storage
