#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "core/rt/file.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/log_options.hpp"
#include "server/storage/offset_index.hpp"
#include "server/storage/time_index.hpp"
#include "server/storage/txn_index.hpp"

namespace moldau::storage {

/// A file that is opened when it is first needed, by whichever thread needs it.
class file_slot {
 public:
  [[nodiscard]] std::shared_ptr<rt::file> get() const {
    const std::lock_guard held(mutex_);
    return file_;
  }
  /// Opens it unless it is open. Blocks: on a worker.
  [[nodiscard]] result<std::shared_ptr<rt::file>> open(rt::file_system& files, const std::string& path,
                                                       rt::open_mode mode);
  /// Until it is needed again.
  void close() {
    const std::lock_guard held(mutex_);
    file_.reset();
  }

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<rt::file> file_;
};

/// What the active segment alone keeps in memory.
struct active_indexes {
  explicit active_indexes(offset base) : offsets(base), times(base) {}
  offset_index offsets;
  time_index times;
  /// How many entries of each are in their file already, and how many bytes of `.log` those speak of.
  std::size_t offsets_persisted = 0;
  std::size_t times_persisted = 0;
  std::uint64_t persisted_bytes = 0;
  /// Whether something was cut off behind them when the log was opened, which a power cut may bring back.
  bool cut = false;
};

/// One segment: its files and what is known of them. The fields belong to the log's core; workers use the files, and
/// between `begin_write` and `end_write` the write job uses `created` and `reserved`.
class segment {
 public:
  segment(std::string directory, offset base_offset) : base(base_offset), directory_(std::move(directory)) {}

  const offset base;

  /// Bytes of `.log`, what is queued included.
  std::uint64_t size = 0;
  /// Of these, how many are in the file, and on the disk.
  std::uint64_t written = 0;
  std::uint64_t synced = 0;
  /// Whether its last batch was fetched from a leader, and whether the log was read while this segment was active.
  bool is_fetched = false;
  bool has_readers = false;
  /// Syncs have evicted the bytes below from the page cache, or are about to.
  std::uint64_t evicted = 0;
  /// The page cache may have got the bytes below from the disk, and not from this process's writes.
  std::uint64_t reloaded = 0;
  /// The positions between which a read has last verified the batches.
  std::uint64_t verified_from = 0;
  std::uint64_t verified_to = 0;

  /// The largest timestamp and its batch's last offset; unknown in a segment that was only listed so far.
  std::optional<time_position> largest_time;
  /// The first batch's largest timestamp, from which `segment.ms` counts.
  std::optional<std::int64_t> first_timestamp_ms;
  std::int64_t modified_ms = 0;
  std::uint64_t bytes_since_index_entry = 0;

  /// Null once the segment has been rolled and its indexes are on disk.
  std::unique_ptr<active_indexes> indexes;
  /// `segment.index.bytes` in the segment that is appended to: the files of its indexes have that size, as Kafka's do.
  /// What no entry fills are zeros, which take no space on the disk.
  std::uint64_t index_room = 0;
  /// The bytes that the entries take in the files of its indexes.
  std::uint64_t offset_index_bytes = 0;
  std::uint64_t time_index_bytes = 0;
  /// The largest timestamp by the folder's summary, while `largest_time` is unknown; -1 if that doesn't say.
  std::int64_t summarized_max_timestamp_ms = -1;
  std::vector<aborted_entry> aborted;
  std::size_t aborted_persisted = 0;
  /// The producer snapshot that is to be written when the segment's indexes are (at the roll).
  std::vector<std::byte> pending_snapshot;
  offset pending_snapshot_at = no_offset;
  /// From `storage_options::admit_segment`; held from the roll until all files of that roll exist.
  std::shared_ptr<void> inode_permit;
  /// The write job that created the next segment has synced all of this one, and closed its file.
  std::atomic<bool> is_synced_by_roll = false;

  /// How much to reserve when the file is made.
  std::uint64_t preallocate = 0;
  bool created = false;
  std::uint64_t reserved = 0;

  file_slot log_file;
  file_slot offset_file;
  file_slot time_file;

  /// Retention counts from here. Needs `largest_time`, unless the segment is empty.
  [[nodiscard]] std::int64_t newest_ms(const log_options& options) const {
    const bool counts = largest_time && largest_time->timestamp_ms >= options.timestamp_min_ms(modified_ms);
    return counts ? largest_time->timestamp_ms : modified_ms;
  }
  [[nodiscard]] const std::string& directory() const { return directory_; }
  [[nodiscard]] std::string path(std::string_view suffix) const;

  /// Takes in a batch that lies at `position`, the last one so far: indexes and times.
  void on_batch(std::uint64_t position, std::uint64_t batch_size, offset last, std::int64_t max_timestamp_ms,
                std::uint32_t index_interval_bytes);
  /// Frees its descriptors until the files are needed again.
  void close_files();

 private:
  std::string directory_;
};

/// When the files of a segment's indexes are synced.
enum class index_sync : std::uint8_t {
  always,
  /// For files that are on the disk as they are.
  if_changed,
  /// The offset index not at all: who finds it in part sees where it ends, and what it lacks is told by the batches
  /// behind. Of the others nobody would see that; they are synced if they have changed.
  only_needed,
  /// The caller syncs the whole file system, and only then moves the recovery point.
  never,
};

/// Writes what of the indexes isn't in the files yet, lets nothing but zeros follow, and syncs them as `sync` says.
/// Blocks.
struct index_write {
  index_sync sync = index_sync::always;
  /// The segment's `index_room`, and whether its indexes are complete: their files are cut to the entries then.
  std::uint64_t room = 0;
  bool completes = false;
  /// Whether something else may come back behind the entries unless the offset index is synced.
  bool was_cut = false;
  std::vector<std::byte> offsets;
  std::uint64_t offsets_at = 0;
  std::vector<std::byte> times;
  std::uint64_t times_at = 0;
  std::vector<std::byte> aborted;
  std::uint64_t aborted_at = 0;
};
/// Takes that from the segment, on its core (or while nobody else has it), and counts it as written.
[[nodiscard]] index_write take_index_write(segment& of);
/// How large an index's file is in a segment with that `index_room`.
[[nodiscard]] constexpr std::uint64_t index_file_size(std::uint64_t room, std::size_t entry_size) {
  return room / entry_size * entry_size;
}
[[nodiscard]] result<void> write_indexes(rt::file_system& files, segment& of, const index_write& what);

}  // namespace moldau::storage
