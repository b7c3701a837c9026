#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/rt/owning_core.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/transport.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"
#include "server/storage/async_mutex.hpp"
#include "server/storage/epoch_cache.hpp"
#include "server/storage/log_integrity.hpp"
#include "server/storage/log_listener.hpp"
#include "server/storage/log_options.hpp"
#include "server/storage/log_summary.hpp"
#include "server/storage/offset_gate.hpp"
#include "server/storage/producer_state.hpp"
#include "server/storage/segment_inventory.hpp"
#include "server/storage/segments/deletion_queue.hpp"
#include "server/storage/segments/segment_set.hpp"
#include "server/storage/segments/set_aside.hpp"
#include "server/storage/sync_group.hpp"
#include "server/storage/tail_cache.hpp"
#include "server/storage/txn_index.hpp"
#include "server/storage/writer/log_writer.hpp"

namespace moldau::storage {

class bulk_sync;
class disk_scheduler;
class segment;
class unreadable_logs;
enum class index_sync : std::uint8_t;
struct loaded_log;
struct locate_request;
struct save_job;

/// What a core gives to its logs; all of it outlives them.
struct log_context {
  rt::world* world = nullptr;
  /// The group of this core and of the directory that the log lies in.
  sync_group* sync = nullptr;
  tail_budget* tail = nullptr;
  const storage_options* storage = nullptr;
  /// The directory's. Null: reads and compaction never wait, for a log that few read.
  disk_scheduler* scheduler = nullptr;
  /// The directory's. Null: every failed read fails the directory, as one of the metadata must.
  unreadable_logs* unreadable = nullptr;
  /// Writes the recovery point checkpoints, which a truncation does before and after it cuts the files; may be
  /// empty where nobody keeps them.
  std::function<rt::task<result<void>>()> checkpoint = {};
};

struct log_open_options {
  /// The partition's own folder, ".../topic-0"; made if it isn't there.
  std::string directory;
  topic_partition partition;
  /// Written to `partition.metadata` if that isn't there; all zeros: taken from there.
  moldau::topic_id topic_id;
  log_options options;
  /// Whether the process that wrote the directory stopped cleanly: then nothing is checked.
  bool clean_shutdown = false;
  /// A sync has failed since the recovery point: the page cache may hold what the disk never got, and a sync alone
  /// wouldn't write it again. What recovery reads is written anew.
  bool rewrite = false;
  /// From recovery-point-offset-checkpoint: below it, everything is known to be whole and on disk.
  offset recovery_point{0};
  /// From log-start-offset-checkpoint.
  offset log_start{0};
  /// Damage that would end the log below this fails the opening, and nothing is cut off.
  offset must_reach{0};
  /// All below it had been written once: a log that ends before it, whatever became of the rest, fails the opening.
  offset written_end{0};
  /// Other brokers have copies, so losses are noted in the folder (`log_integrity`). Otherwise only `has_lost_records`
  /// is.
  bool replicated = false;
  /// The caller's own knowledge; recovery may find worse.
  log_integrity integrity = log_integrity::intact;
  /// The log is incomplete if it ends below this offset, which a checkpoint has recorded as being on the disk.
  offset recorded_end{0};
  /// Keep an inventory and a summary of the segments, and look for files that were removed or changed from outside.
  bool checks_segments = false;
  /// The open log has just cut its own files, so they aren't compared with the summary.
  bool is_reload = false;
};

/// What an append gave.
struct append_info {
  /// Of a duplicate: those that its first append got.
  offset first_offset;
  offset last_offset;
  std::int64_t max_timestamp_ms = -1;
  /// -1 unless the topic has LogAppendTime.
  std::int64_t log_append_time_ms = -1;
  /// The batch was there already and nothing was appended. Its sync may still be to come.
  bool duplicate = false;
};

struct read_options {
  offset from;
  std::uint32_t max_bytes = 1U << 20U;
  /// Gives the first batch even if it is larger than `max_bytes`.
  bool min_one_batch = true;
  /// Only batches that lie wholly below are given: the high watermark or the last stable offset, for followers the log
  /// end.
  offset upper_bound;
  /// Whether what was written lately may come from memory, which it holds until it is sent.
  bool may_hold_memory = true;
  /// Whether a read from the disk counts as a job of the `disk_scheduler`, whose turn the caller has awaited. A
  /// consumer's does. A follower's doesn't, because acknowledgements wait for its fetch.
  bool is_background = false;
  /// Whether batches that may have come from the disk are verified first, for a reader that may not check them. The
  /// read then ends before a damaged batch, and reports it.
  bool verifies = false;
};

/// Batches one after another, starting with the one that holds the asked offset; the last may be cut short, as in
/// Kafka. File ranges were resident when they were made.
struct read_result {
  std::vector<rt::chunk> chunks;
  std::uint64_t size_bytes = 0;
};

struct timestamp_offset {
  std::int64_t timestamp_ms = -1;
  moldau::offset offset = no_offset;
  moldau::leader_epoch leader_epoch = no_leader_epoch;

  friend bool operator==(const timestamp_offset&, const timestamp_offset&) = default;
};

struct aborted_transaction {
  moldau::producer_id producer_id;
  offset first_offset;

  friend bool operator==(const aborted_transaction&, const aborted_transaction&) = default;
};

/// One segment, for a copy of the log's files.
struct segment_extent {
  offset base;
  std::uint64_t written_bytes = 0;
  /// Its indexes are in their files, and nothing is appended to it any more.
  bool is_finished = false;
};

/// A segment that is ready for its upload. The file stays readable when the log deletes it.
struct finished_segment {
  offset base;
  offset end;
  std::uint64_t size_bytes = 0;
  std::int64_t modified_ms = 0;
  /// From `log_options::timestamp_min_ms`.
  std::int64_t timestamp_min_ms = 0;
  std::vector<aborted_entry> aborted;
  std::shared_ptr<rt::file> file;
  /// The producer snapshot at `end`.
  std::vector<std::byte> producers;
};

/// A segment as retention sees it.
struct segment_age {
  offset base;
  offset end;
  std::uint64_t size_bytes = 0;
  std::int64_t newest_ms = -1;
};

/// One partition's log: Kafka's files in one folder, append at the end, read anywhere.
///
/// Lives on one core and is called there only. `append_*` never suspends: it assigns, queues and returns; the sync
/// group writes and syncs. Tasks that change the log's files (truncate, delete, flush, close) run one after another.
/// Destroy it only after `close` (or `abandon`) has been awaited.
///
/// It joins a `segment_set`, a `log_writer`, the leader epochs and the producers' state.
class log final {
 public:
  /// Loads on a worker and opens here. Errors: `kafka_storage_error`, `io_error`, `inconsistent_topic_id`.
  [[nodiscard]] static rt::task<result<std::unique_ptr<log>>> open(log_context context, log_open_options options);

  /// Opens what `load_log` (log_recovery.hpp) has loaded.
  log(log_context context, loaded_log&& loaded);
  log(const log&) = delete;
  log& operator=(const log&) = delete;
  ~log();

  [[nodiscard]] const std::string& directory() const { return directory_; }
  /// Its workers serve only this log's disk. Every blocking call on the log's files belongs there.
  [[nodiscard]] rt::world& disk_world() const { return world_; }
  /// May be null. It outlives the log, as `disk_world` does.
  [[nodiscard]] disk_scheduler* scheduler() const { return scheduler_; }
  [[nodiscard]] const topic_partition& partition() const { return partition_; }
  [[nodiscard]] const moldau::topic_id& topic_id() const { return topic_id_; }
  [[nodiscard]] const log_options& options() const { return options_; }
  void set_options(const log_options& options);
  void set_listener(log_listener* listener) {
    listener_ = listener;
    writer_.set_listener(listener);
  }

  [[nodiscard]] offset log_start() const { return log_start_; }
  [[nodiscard]] offset log_end() const { return log_end_; }
  /// Everything below is in the file.
  [[nodiscard]] offset written_end() const { return writer_.written_end(); }
  /// Everything below is on the disk, in the segments or in the journal.
  [[nodiscard]] offset synced_end() const { return writer_.synced_end(); }
  /// From here on, recovery has to check: everything below is synced in the segments. Until the log is flushed, its
  /// last batch lies above.
  [[nodiscard]] offset recovery_point() const;
  /// Kept for the replica layer, which decides it: retention, compaction and transactions go by it. Starts at the log
  /// start.
  [[nodiscard]] offset high_watermark() const { return high_watermark_; }
  void set_high_watermark(offset at);
  /// The first offset that isn't decided: of the oldest open transaction, otherwise the high watermark.
  [[nodiscard]] offset last_stable_offset() const;
  /// Bytes of all segments.
  [[nodiscard]] std::uint64_t size_bytes() const { return segments_.size_bytes(); }
  [[nodiscard]] std::size_t segment_count() const { return segments_.size(); }
  [[nodiscard]] offset first_segment_base() const { return segments_.begin()->first; }
  /// The active segment's largest timestamp, but no later than its last write; -1 if it is empty.
  [[nodiscard]] std::int64_t last_append_ms() const;
  /// Ascending, at least one.
  [[nodiscard]] std::vector<segment_extent> segment_extents() const;
  /// The base of the first segment that a truncation or compaction has rewritten since the last call; the largest
  /// offset if there is none.
  [[nodiscard]] offset take_rewritten_from() { return segments_.take_rewritten_from(); }

  /// Appends a batch as the leader of this partition.
  ///
  /// `batch` holds one complete record batch of magic 2, CRC already verified, and is nobody else's: base offset,
  /// leader epoch and (with LogAppendTime) timestamp are written into it in place; it is then shared with the fetch
  /// cache.
  ///
  /// Returns the assigned offsets at once: the bytes are queued, not yet written.
  ///
  /// Errors: `out_of_order_sequence_number`, `invalid_producer_epoch`, `invalid_txn_state`,
  /// `transaction_coordinator_fenced`, `record_list_too_large` (nothing was appended); `kafka_storage_error`.
  [[nodiscard]] result<append_info> append_as_leader(shared_bytes batch, leader_epoch epoch,
                                                     append_origin origin = append_origin::client);
  /// Appends whole batches with the offsets that the leader gave them, as fetched from it. Several batches may come in
  /// one buffer; a last one that is cut short is left out. CRCs are verified here. A batch of an epoch above `newest`,
  /// which another leader has written, ends the append before it.
  /// Errors: `corrupt_message`, `offset_out_of_range` (the first is below the log end), `kafka_storage_error`.
  [[nodiscard]] result<append_info> append_as_follower(
      shared_bytes batches, leader_epoch newest = leader_epoch(std::numeric_limits<std::int32_t>::max()));

  /// Whether an append of that size has to await its turn at `limit` first. Producers and followers do; coordinators
  /// write little, and don't.
  [[nodiscard]] bool must_wait_for_disk(std::size_t bytes) const {
    return sync_.limit().must_wait(writer_.unsynced_bytes() + bytes);
  }
  /// Whether it has so few unsynced bytes that the limit doesn't count them.
  [[nodiscard]] bool is_quiet() const { return writer_.unsynced_bytes() <= unsynced_limit::free_bytes_per_log; }
  /// Shared with the other logs of this core and directory. It outlives the log.
  [[nodiscard]] unsynced_limit& limit() const { return sync_.limit(); }

  /// `co_await log.await_written(end)`: until everything below `end` is in the file (acks=1 may be answered), or the
  /// directory has failed (`kafka_storage_error`).
  [[nodiscard]] offset_gate::awaiter await_written(offset end) { return writer_.await_written(end); }
  /// Until everything below `end` is on the disk.
  [[nodiscard]] offset_gate::awaiter await_synced(offset end) { return writer_.await_synced(end); }

  /// Reads what can be had without waiting for the disk. Errors: as `read`, and `would_block`: call `read`.
  [[nodiscard]] result<read_result> try_read(const read_options& options);
  /// Reads, on a worker if need be. Nothing at the log end or at the upper bound.
  /// Errors: `offset_out_of_range` (below the start, above the end), `corrupt_message` (also for a range that the disk
  /// can't read), `kafka_storage_error`.
  [[nodiscard]] rt::task<result<read_result>> read(read_options options);

  /// The first record whose timestamp is not below, or nothing.
  [[nodiscard]] rt::task<result<std::optional<timestamp_offset>>> offset_for_timestamp(std::int64_t timestamp_ms);
  /// The record with the largest timestamp, the first of several, or nothing in an empty log.
  [[nodiscard]] rt::task<result<std::optional<timestamp_offset>>> offset_of_max_timestamp();
  /// The aborted transactions that overlap [from, to).
  [[nodiscard]] rt::task<result<std::vector<aborted_transaction>>> aborted_transactions(offset from, offset to);

  /// This replica leads in `epoch` from now on, at the log end (KIP-101); known even if nothing is appended. It goes
  /// to the disk with its first batch, so an election of thousands of idle partitions writes nothing.
  void begin_epoch(leader_epoch epoch);
  [[nodiscard]] const epoch_cache& epochs() const { return epochs_; }
  [[nodiscard]] std::optional<leader_epoch> latest_epoch() const { return epochs_.latest(); }
  [[nodiscard]] epoch_end end_offset_for_epoch(leader_epoch epoch) const {
    return epochs_.end_offset_for(epoch, log_end_);
  }
  [[nodiscard]] const producer_state& producers() const { return producers_; }
  [[nodiscard]] std::vector<producer_description> describe_producers() const { return producers_.describe(); }

  /// DeleteRecords: the log starts at `start` now, and segments wholly below it go.
  /// Errors: `offset_out_of_range` if it is above the high watermark.
  [[nodiscard]] rt::task<result<void>> delete_records(offset start);
  /// A follower's: everything at `end` and above goes, epochs that begin there too. Nothing may be appended until it
  /// has returned. Errors: `corrupt_message` if damage hides the place; the log is then unchanged, and `is_damaged`.
  [[nodiscard]] rt::task<result<void>> truncate_to(offset end);
  /// Everything goes, and the log starts anew, empty, at `start`. `producers` may hold their snapshot at that offset.
  [[nodiscard]] rt::task<result<void>> truncate_fully_and_start_at(offset start, std::vector<std::byte> producers = {});

  /// A tiered log keeps every segment that reaches above this offset, whatever its local retention says.
  [[nodiscard]] offset uploaded_end() const { return uploaded_end_; }
  void set_uploaded_end(offset end) { uploaded_end_ = end; }
  /// The segment that holds `from`, if it is finished and ends at or below `end_max`.
  [[nodiscard]] rt::task<result<std::optional<finished_segment>>> open_finished(offset from, offset end_max);
  /// From the segment of the log start to the active one.
  [[nodiscard]] rt::task<result<std::vector<segment_age>>> segment_ages();

  [[nodiscard]] log_integrity integrity() const { return integrity_; }
  /// Whether it has ever lost records as the only replica, so that later records may have reused their offsets.
  [[nodiscard]] bool has_lost_records() const { return has_lost_records_; }
  /// The replica is in sync. Records that are still set aside were never fetched again, and are left to the operator.
  void mark_intact();
  /// The same for a replica that has caught up. Returns when the note of a loss is gone from the disk.
  [[nodiscard]] rt::task<result<void>> save_intact();
  /// Whether damage or missing segments were found, and the log hasn't been cut there yet.
  [[nodiscard]] bool is_damaged() const {
    return damaged_near_.has_value() || missing_from_.has_value() || !gaps_.empty();
  }
  /// The start that followers may adopt: below `log_start` if the oldest segments were removed from outside.
  [[nodiscard]] offset intended_start() const { return missing_from_.value_or(log_start_); }
  /// Notes damage in the segment that holds `near`, or in a later one; logs it and tells the listener.
  void report_damage(offset near, std::string_view why);
  /// A read of the segment that holds `near`, or of a later one, has failed. That is damage, unless it fails the
  /// directory (`unreadable_logs`).
  void report_unreadable(offset near, const error& why);
  /// Call with the outcome of reading the log's files at or after `near`.
  template <typename T>
  void report_read(const result<T>& outcome, offset near) {
    if (!outcome && outcome.error().code == errc::io_error) report_unreadable(near, outcome.error());
  }
  /// Call when a reader is given a file range. If the log has been read from there or beyond before, the range is
  /// verified in the background, at a bounded rate. That finds the bad batch of a reader that is stuck or starts again.
  void verify_if_repeated(offset from, std::uint64_t size_bytes);
  /// Sets the damaged segment and all later ones aside, so that they can be fetched again. Nothing may be appended
  /// until it has returned.
  [[nodiscard]] rt::task<result<void>> discard_damaged();
  /// Sound batches from the log end on that a repair has set aside, or none: for when the leader's copy is damaged
  /// there. They may be of another history than the leader's, which the next fetch has to check.
  [[nodiscard]] rt::task<shared_bytes> read_set_aside();
  /// As `truncate_fully_and_start_at`, but the log counts as incomplete until it has been fetched again.
  [[nodiscard]] rt::task<result<void>> discard_all(offset start);

  /// Deletes whole segments by retention time, size and log start, as far as the high watermark allows. Returns how
  /// many went.
  [[nodiscard]] rt::task<result<std::size_t>> apply_retention();
  /// Forgets the producers that have been silent for `producer.id.expiration.ms` and have no open transaction.
  [[nodiscard]] rt::task<result<void>> expire_producers();
  /// How much compaction would have to do, and whether it is due.
  struct compaction_need {
    /// Where the part begins that hasn't been cleaned, and where what may not be cleaned yet does.
    offset first_dirty;
    offset first_uncleanable;
    std::uint64_t clean_bytes = 0;
    std::uint64_t dirty_bytes = 0;
    /// By `min.cleanable.dirty.ratio` or `max.compaction.lag.ms`.
    bool due = false;

    [[nodiscard]] double dirty_ratio() const {
      const auto all = static_cast<double>(clean_bytes + dirty_bytes);
      return all > 0 ? static_cast<double>(dirty_bytes) / all : 0;
    }
  };
  /// `cleaned_to` is what cleaner-offset-checkpoint says of this log.
  [[nodiscard]] rt::task<result<compaction_need>> compaction_needed(offset cleaned_to);
  /// Keeps the last record of each key in [`need.first_dirty`, `need.first_uncleanable`), and tombstones for
  /// `delete.retention.ms` and until `log_listener::may_purge`. Returns up to where the log is clean now. Runs on
  /// workers; appends and reads go on.
  /// Errors: `closed` once `end_compacting` or `abandon` was called.
  [[nodiscard]] rt::task<result<offset>> compact(compaction_need need);
  /// What is compacted now ends soon, without effect, and nothing is compacted any more: a stop can't wait for it.
  void end_compacting() { compacting_ended_.store(true, std::memory_order_relaxed); }
  /// Starts a new segment at the log end if the active one holds anything.
  void roll();
  /// Writes the indexes and a snapshot of the producers, as of the log end now, for a start after a crash: it needn't
  /// read what lies below. Syncs little, so a power cut may undo that.
  [[nodiscard]] rt::task<result<void>> write_out();
  /// Whether a start after a crash would feel what `write_out` hasn't written yet.
  [[nodiscard]] bool has_much_unsaved() const;
  /// The same as `write_out`, and syncs all.
  [[nodiscard]] rt::task<result<void>> flush();
  /// As `flush`, but a log that has little unsaved and was written within `idle_ms` only syncs its segment.
  [[nodiscard]] rt::task<result<void>> flush_lazily(std::int64_t idle_ms);
  /// A clean stop: `flush`, indexes cut to what they hold. Nothing may be called afterwards but the destructor.
  [[nodiscard]] rt::task<result<void>> close();
  /// Closes logs of one core and directory with two syncs for all of them. It may leave any of them open, for `close`.
  /// Nothing may be appended meanwhile. An error fails the directory.
  [[nodiscard]] static rt::task<void> close_together(std::vector<log*> logs, const bulk_sync& bulk);
  [[nodiscard]] bool is_closed() const { return closed_; }
  /// Ends without saving indexes and snapshots, for a failed directory or before deletion.
  [[nodiscard]] rt::task<void> abandon();

 private:
  void adopt(loaded_log&& loaded);
  /// Every entry point calls this, so it also asserts the owning core.
  [[nodiscard]] result<void> usable() const;
  void assert_own_core() const;
  [[nodiscard]] bool may_purge() const { return listener_ != nullptr ? listener_->may_purge() : !is_replicated_; }
  void enqueue(shared_bytes bytes, offset base, offset last, std::int64_t max_timestamp_ms);
  /// Starts a segment at `base` if the next batch needs one. Without inodes, the active one grows for as long as it
  /// can.
  void roll_if_due(std::size_t size_bytes, offset base, offset last, std::int64_t max_timestamp_ms);
  void start_segment(offset base);
  void take_marker(const std::optional<completed_transaction>& done);
  [[nodiscard]] result<void> check_range(offset from) const;
  [[nodiscard]] result<read_result> read_tail(const read_options& options, const tail_cache::entry& first);
  [[nodiscard]] locate_request prepare(const read_options& options, const std::shared_ptr<segment>& from) const;
  /// The segment that the log starts in. Those before it wait for their deletion; nobody looks into them.
  [[nodiscard]] segment_set::const_iterator first_live() const { return segments_.floor(log_start_); }

  rt::task<void> finish_rolled();
  rt::task<result<void>> save_locked(index_sync sync, bool closing = false);
  /// For the active segment. The caller holds `changing_` until `finish_save`.
  [[nodiscard]] save_job plan_save(index_sync sync, bool closing);
  void finish_save(const save_job& done, bool is_synced);
  struct bulk_closing;
  /// The file work of `close_together`. Returns the logs that it has saved.
  static rt::task<std::vector<log*>> save_together(std::vector<log*> logs, const bulk_sync& bulk);
  rt::task<result<void>> reload(offset log_start);
  /// `sets_aside` keeps the records for `read_set_aside`.
  rt::task<result<void>> remove_all(offset start, std::vector<std::byte> producers, bool sets_aside);
  /// A cut at a segment is a repair, and sets the records aside.
  rt::task<result<void>> cut_files(offset end, segment_set::cut_at where);
  /// A read with `verifies` checks the ranges that begin below this position.
  [[nodiscard]] std::uint64_t suspect_end(const segment& in) const;
  rt::task<void> verify(offset from, std::uint32_t max_bytes);
  /// Removes the set-aside files that end at or below `end`. The caller holds `changing_`.
  rt::task<void> remove_set_aside(offset end);
  void remove_passed_set_aside();
  /// Renames the set-aside files, so that nothing reads or removes them. The caller holds `changing_`.
  rt::task<void> abandon_set_aside();
  rt::task<result<void>> save_integrity();
  /// Lists the finished segments except `leaving`, and the missing ones. The caller holds `changing_`.
  rt::task<result<void>> save_inventory(std::span<const std::shared_ptr<segment>> leaving = {});
  [[nodiscard]] log_summary summarize() const;
  /// Writes the summary if it is outdated. The caller holds `changing_`.
  rt::task<result<void>> save_summary();
  rt::task<result<void>> remove_segments(segment_list gone, std::string why);
  rt::task<result<void>> delete_below_start();
  rt::task<result<void>> finish_oldest_rolled();
  rt::task<result<void>> load_times();
  rt::task<result<void>> lock_and_load_times();
  void move_start(offset start);
  [[nodiscard]] error fail_directory(error why) { return writer_.fail_directory(std::move(why)); }

  rt::world& world_;
  rt::owning_core core_;
  sync_group& sync_;
  const storage_options& storage_;
  disk_scheduler* scheduler_;
  unreadable_logs* unreadable_;
  std::function<rt::task<result<void>>()> context_checkpoint_;
  std::string directory_;
  topic_partition partition_;
  moldau::topic_id topic_id_;
  log_options options_;
  log_listener* listener_ = nullptr;

  segment_set segments_;
  epoch_cache epochs_;
  producer_state producers_;
  tail_cache tail_;
  log_writer writer_;

  offset log_start_{0};
  offset log_end_{0};
  /// What lies below is in the indexes' files and in a snapshot of the producers; and those have been synced, or were
  /// there at the start.
  offset saved_{0};
  offset flushed_{0};
  offset high_watermark_{0};
  offset uploaded_end_{0};
  /// The lowest end of a truncation since the last compaction: the cleaner's checkpoint is wrong above it.
  std::optional<offset> truncated_to_;
  /// During a truncation, the recovery point stays at or below this offset.
  std::optional<offset> recovery_point_max_;

  /// Whether `finish_rolled` runs.
  bool finishing_ = false;
  /// The files of producers' snapshots, oldest first, without those at segments' bases. Without any, a start after a
  /// kill would read the whole segment for what producers had written.
  std::vector<offset> snapshots_;
  /// The newest of them that was synced, or was there at the start.
  std::optional<offset> flushed_snapshot_;
  snapshot_checksum newest_snapshot_;
  bool is_summary_outdated_ = true;

  log_integrity integrity_ = log_integrity::intact;
  bool has_lost_records_ = false;
  std::optional<offset> damaged_near_;
  std::optional<offset> missing_from_;
  bool checks_segments_ = false;
  bool is_replicated_ = false;
  std::vector<segment_gap> gaps_;
  std::vector<set_aside_file> set_aside_;
  /// Where the batches end that `read_set_aside` last found, and where it last found none.
  offset restored_end_ = no_offset;
  std::optional<offset> unrestorable_at_;
  bool is_removing_set_aside_ = false;
  offset furthest_read_ = no_offset;
  rt::time_point next_verification_ = rt::time_point::min();

  async_mutex changing_;
  async_mutex compacting_;
  std::atomic<bool> compacting_ended_ = false;
  rt::gate background_;
  deletion_queue deletions_;
  bool closed_ = false;
};

}  // namespace moldau::storage
