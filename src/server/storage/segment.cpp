#include "server/storage/segment.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"

namespace moldau::storage {

result<std::shared_ptr<rt::file>> file_slot::open(rt::file_system& files, const std::string& path, rt::open_mode mode) {
  if (auto there = get()) return there;
  // Opened outside the lock: two that race open it twice, and the first is kept.
  MOLDAU_TRY_ASSIGN(std::shared_ptr<rt::file> opened, files.open(path, mode));
  const std::lock_guard held(mutex_);
  if (file_ == nullptr) file_ = std::move(opened);
  return file_;
}

std::string segment::path(std::string_view suffix) const {
  return rt::join_path(directory_, segment_file_name(base, suffix));
}

void segment::on_batch(std::uint64_t position, std::uint64_t batch_size, offset last, std::int64_t max_timestamp_ms,
                       std::uint32_t index_interval_bytes) {
  if (position == 0) first_timestamp_ms = max_timestamp_ms;
  if (!largest_time || max_timestamp_ms > largest_time->timestamp_ms) {
    largest_time = time_position{.timestamp_ms = max_timestamp_ms, .offset = last};
  }
  if (bytes_since_index_entry > index_interval_bytes) {
    indexes->offsets.append(last, static_cast<std::uint32_t>(position));
    indexes->times.maybe_append(*largest_time);
    bytes_since_index_entry = 0;
  }
  bytes_since_index_entry += batch_size;
}

void segment::close_files() {
  log_file.close();
  offset_file.close();
  time_file.close();
}

index_write take_index_write(segment& of) {
  index_write out;
  if (of.indexes != nullptr) {
    active_indexes& in = *of.indexes;
    MOLDAU_ASSERT(in.offsets_persisted <= in.offsets.size() && in.times_persisted <= in.times.size());
    out.offsets = in.offsets.encode(in.offsets_persisted);
    out.offsets_at = in.offsets_persisted * offset_index::entry_size;
    out.times = in.times.encode(in.times_persisted);
    out.times_at = in.times_persisted * time_index::entry_size;
    in.offsets_persisted = in.offsets.size();
    in.times_persisted = in.times.size();
    in.persisted_bytes = of.size;
    of.offset_index_bytes = out.offsets_at + out.offsets.size();
    of.time_index_bytes = out.times_at + out.times.size();
    out.room = of.index_room;
    if (!out.offsets.empty()) out.was_cut = std::exchange(in.cut, false);
  }
  MOLDAU_ASSERT(of.aborted_persisted <= of.aborted.size());
  out.aborted = encode_txn_index(of.aborted, of.aborted_persisted);
  out.aborted_at = of.aborted_persisted * aborted_entry::size;
  of.aborted_persisted = of.aborted.size();
  return out;
}

result<void> write_indexes(rt::file_system& files, segment& of, const index_write& what) {
  const auto write_one = [&](const file_slot& slot, std::string_view suffix, std::uint64_t at,
                             const std::vector<std::byte>& bytes, std::uint64_t room, index_sync sync) -> result<void> {
    std::shared_ptr<rt::file> file = slot.get();
    // Not kept open: who has thousands of logs needs the descriptors, and few of their indexes are ever searched.
    if (file == nullptr) {
      MOLDAU_TRY_ASSIGN(file, files.open(of.path(suffix), rt::open_mode::create));
    }
    MOLDAU_TRY_ASSIGN(const std::uint64_t size, file->size());
    const std::uint64_t end = at + bytes.size();
    const std::uint64_t wanted = what.completes ? end : std::max(end, room);
    // Then nothing but zeros lies behind the entries that are there, and no harm is done if they come back.
    const bool as_left = size == std::max(at, room);
    if (as_left && bytes.empty() && sync != index_sync::always) {
      return size == wanted ? result<void>() : file->truncate(wanted);
    }
    if (!as_left) MOLDAU_TRY(file->truncate(at));
    if (!bytes.empty()) MOLDAU_TRY(file->write_at(at, bytes));
    if (wanted != (as_left ? std::max(size, end) : end)) MOLDAU_TRY(file->truncate(wanted));
    if (sync == index_sync::never) return {};
    // What was cut off may not come back between the new entries.
    return sync == index_sync::only_needed && as_left ? result<void>() : file->sync_data();
  };
  const index_sync first = what.sync == index_sync::only_needed && what.was_cut ? index_sync::if_changed : what.sync;
  const index_sync others = what.sync == index_sync::only_needed ? index_sync::if_changed : what.sync;
  MOLDAU_TRY(write_one(of.offset_file, names::offset_index, what.offsets_at, what.offsets,
                       index_file_size(what.room, offset_index::entry_size), first));
  MOLDAU_TRY(write_one(of.time_file, names::time_index, what.times_at, what.times,
                       index_file_size(what.room, time_index::entry_size), others));
  // A file that is longer than what is known would come back with the next start.
  const bool there = files.exists(of.path(names::txn_index));
  if (!there && what.aborted.empty()) return {};
  MOLDAU_TRY(write_one(file_slot(), names::txn_index, what.aborted_at, what.aborted, 0, others));
  // The snapshot that is written next may survive a power cut by itself.
  return there || what.sync == index_sync::never ? result<void>() : files.sync_directory(of.directory());
}

}  // namespace moldau::storage
