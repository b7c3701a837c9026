#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <string_view>

namespace moldau::storage {

/// What a topic's configuration says about its logs. Filled by the owner from the broker's and the topic's properties;
/// may be exchanged while the log is open (`log::set_options`).
struct log_options {
  /// `segment.bytes`.
  std::uint32_t segment_bytes = 1U << 30U;
  /// `segment.ms`: a segment is rolled when a batch comes that is this much later than its first.
  std::int64_t segment_ms = 7LL * 24 * 60 * 60 * 1000;
  /// `segment.jitter.ms`: up to this much is taken off `segment_ms_max`, by chance.
  std::int64_t segment_jitter_ms = 0;
  /// `segment.index.bytes`: a segment is rolled when an index has grown to this.
  std::uint32_t segment_index_bytes = 10U << 20U;
  /// `index.interval.bytes`: how many bytes of log lie between two index entries.
  std::uint32_t index_interval_bytes = 4096;
  /// `cleanup.policy` has "delete".
  bool cleanup_delete = true;
  /// `cleanup.policy` has "compact".
  bool cleanup_compact = false;
  /// `retention.bytes`; -1: no limit.
  std::int64_t retention_bytes = -1;
  /// `retention.ms`; -1: no limit.
  std::int64_t retention_ms = 7LL * 24 * 60 * 60 * 1000;
  /// `moldau.log.keep.old.records`, for a topic without a retention of its own.
  bool keeps_old_records = false;
  /// `file.delete.delay.ms`: how long a deleted segment's files stay as `.deleted`.
  std::int64_t file_delete_delay_ms = 60'000;
  /// `delete.retention.ms`: how long a tombstone stays in the cleaned part of a compacted log.
  std::int64_t delete_retention_ms = 24LL * 60 * 60 * 1000;
  /// `min.compaction.lag.ms`.
  std::int64_t min_compaction_lag_ms = 0;
  /// `max.compaction.lag.ms`.
  std::int64_t max_compaction_lag_ms = std::numeric_limits<std::int64_t>::max();
  /// `min.cleanable.dirty.ratio`.
  double min_cleanable_dirty_ratio = 0.5;
  /// `max.message.bytes`: the cleaner's buffers start here.
  std::uint32_t max_message_bytes = 1'048'588;
  /// `min.insync.replicas`: for the replica layer, which finds it here where it finds the log.
  std::int32_t min_in_sync_replicas = 1;
  /// `message.timestamp.type=LogAppendTime`: `append_as_leader` sets the batch's timestamp.
  bool log_append_time = false;
  /// `preallocate`: disk space for the whole segment is reserved when it is made. The file's size stays what is
  /// written.
  bool preallocate = false;
  /// `remote.storage.enable`: the log deletes only uploaded segments, by the next two instead of `retention_*`.
  bool is_tiered = false;
  std::int64_t local_retention_bytes = -1;
  std::int64_t local_retention_ms = -1;

  /// Retention counts from a segment's largest timestamp if that is at least this, and otherwise from its last write.
  ///
  /// So a segment that was already expired when it was written stays for the retention's length. A new replica doesn't
  /// keep other segments longer, although it writes them late.
  [[nodiscard]] std::int64_t timestamp_min_ms(std::int64_t written_ms) const {
    return keeps_old_records && retention_ms >= 0 && written_ms > retention_ms ? written_ms - retention_ms : 0;
  }
  /// How long a segment is appended to. What has to be compacted in time can't wait in the active segment.
  [[nodiscard]] std::int64_t segment_ms_max() const {
    return cleanup_compact && max_compaction_lag_ms > 0 ? std::min(segment_ms, max_compaction_lag_ms) : segment_ms;
  }

  friend bool operator==(const log_options&, const log_options&) = default;
};

/// What the broker's configuration says about all its logs.
struct storage_options {
  /// `producer.id.expiration.ms`: how long an idle producer's sequence numbers are remembered.
  std::int64_t producer_id_expiration_ms = 24LL * 60 * 60 * 1000;
  /// How often idle producers are looked for.
  std::int64_t producer_id_expiration_check_interval_ms = 600'000;
  /// `log.flush.offset.checkpoint.interval.ms`: how often indexes are synced and recovery points written down.
  std::int64_t checkpoint_interval_ms = 60'000;
  /// `moldau.log.checkpoint.bytes`: recovery points are written down as soon as this much has been written since,
  /// though not more than once a second. After a crash, so much and what a second brings has to be checked.
  std::uint64_t checkpoint_bytes = 64ULL << 20U;
  /// `log.retention.check.interval.ms`.
  std::int64_t retention_check_interval_ms = 300'000;
  /// How many bytes of recent batches one core keeps in memory for fetches, over all its logs.
  std::uint64_t tail_cache_bytes = 16ULL << 20U;
  /// How many of them one log may take.
  std::uint64_t tail_cache_bytes_per_log = 4ULL << 20U;
  /// Disk space is reserved ahead of the writes in steps of up to this many bytes; 0: not at all.
  std::uint64_t reserve_step_bytes = 0;
  /// How many worker jobs one sync round may use: one a dirty segment, up to this.
  unsigned sync_jobs = 4;
  /// How many workers may run cold reads and background jobs at once, for all cores together: half of those that a
  /// directory has, so that writes and syncs always find some.
  unsigned cold_read_jobs = 4;
  /// Whether what was appended is written while an earlier round still syncs: for `log.flush.ack=false`, where the
  /// written bytes are what is answered.
  bool write_while_syncing = false;
  /// `moldau.log.journal.bytes`: how large each core's lane of a directory's journal may grow; 0: no journal.
  std::uint64_t journal_bytes = 0;

  /// The free bytes below which producers are refused on a disk of this size; null: none. Any thread may call it.
  std::function<std::uint64_t(std::uint64_t total_bytes)> write_reserve = {};
  /// Asks for the inodes of a new segment in a log's folder, and returns null if they are short. The log holds the
  /// result until the files exist. Null: there are always enough. Any core may call it.
  std::function<std::shared_ptr<void>(std::string_view folder)> admit_segment = {};

  /// `log.cleaner.enable`.
  bool cleaner_enable = true;
  /// `log.cleaner.dedupe.buffer.size`.
  std::uint64_t cleaner_dedupe_buffer_bytes = 128ULL << 20U;
  /// `log.cleaner.io.buffer.load.factor`: how full the offset map may get.
  double cleaner_load_factor = 0.9;
  /// `log.cleaner.io.max.bytes.per.second`: how much compaction may read and write together.
  double cleaner_bytes_per_s_max = std::numeric_limits<double>::max();
  /// `log.cleaner.backoff.ms`: how long to wait when there is nothing to clean.
  std::int64_t cleaner_backoff_ms = 15'000;
};

}  // namespace moldau::storage
