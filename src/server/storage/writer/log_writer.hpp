#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/rt/owning_core.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/log_listener.hpp"
#include "server/storage/log_options.hpp"
#include "server/storage/offset_gate.hpp"
#include "server/storage/sync_group.hpp"
#include "server/storage/writer/marker_state.hpp"
#include "server/storage/writer/sync_job.hpp"
#include "server/storage/writer/write_job.hpp"

namespace moldau::storage {

class epoch_cache;
class segment;
class segment_set;
class tail_cache;

/// Takes a log's appended bytes to the disk, in the rounds of a `sync_group`. It owns the queue, the journal's marker
/// and the marks that tell how far the log is written and synced:
///
///     segments_synced_end, synced_end <= written_end <= the end of the queue
///
/// Lives on its log's core. The ordering rules that its assertions name are in docs/internals/journal.md.
class log_writer final : private sync_group::member {
 public:
  /// All of these outlive the writer.
  struct dependencies {
    rt::world& world;
    sync_group& group;
    const storage_options& storage;
    const std::string& directory;
    const log_options& options;
    const segment_set& segments;
    const epoch_cache& epochs;
    /// Cleared when the directory fails.
    tail_cache& tail;
  };

  explicit log_writer(const dependencies& uses) : uses_(uses) {}
  log_writer(const log_writer&) = delete;
  log_writer& operator=(const log_writer&) = delete;

  void set_listener(log_listener* listener) { listener_ = listener; }
  /// Sets all marks to `end`, after the log was loaded or truncated. No batch may be on its way, and no marker exist.
  void reset(offset end);
  void join_group() { uses_.group.add(*this); }
  /// Fails all waiters. Await `leave_journal` and `idle` first.
  void close(const error& why);
  void leave_group() { uses_.group.remove(*this); }

  /// Queues a batch that ends before `end`, and asks for a round.
  void enqueue(queued_write write, offset end) {
    const std::uint64_t size_bytes = write.bytes.size();
    queue_.push_back(std::move(write));
    queued_end_ = end;
    uses_.group.mark_dirty(*this, size_bytes);
  }
  /// The next round creates the segment's files.
  void enqueue_creation(std::shared_ptr<segment> next) { queue_.push_back({.to = std::move(next)}); }
  /// The next round saves the leader epochs, before its batches.
  void note_changed_epochs() { are_epochs_changed_ = true; }
  /// Asks for a round even though no batch is queued.
  void request_round() { uses_.group.mark_dirty(*this); }

  /// Everything below is in the segments' files.
  [[nodiscard]] offset written_end() const { return written_.reached(); }
  /// Everything below is durable, in the segments or in the journal.
  [[nodiscard]] offset synced_end() const { return synced_.reached(); }
  /// Everything below is synced in the segments, and needs no journal.
  [[nodiscard]] offset segments_synced_end() const { return segments_synced_end_; }
  using sync_group::member::unsynced_bytes;
  [[nodiscard]] const marker_state& marker() const { return marker_; }

  [[nodiscard]] offset_gate::awaiter await_written(offset end) { return written_.wait(end); }
  [[nodiscard]] offset_gate::awaiter await_synced(offset end) { return synced_.wait(end); }
  /// Waits until readers may see everything below `end`. With `log.flush.ack=false` it needn't be durable.
  [[nodiscard]] offset_gate::awaiter await_readable(offset end) {
    return (uses_.storage.write_while_syncing ? written_ : synced_).wait(end);
  }
  // The next three also return when the directory has failed.
  /// Waits until the log is in no round and waits for none.
  [[nodiscard]] rt::task<void> idle() { return uses_.group.idle(*this); }
  [[nodiscard]] rt::task<void> save_epochs();
  /// Waits until the roll of that segment has removed its marker.
  [[nodiscard]] rt::task<void> await_marker_removal(offset segment_base);

  /// Returns when the segments themselves are synced below `end`. No truncation may run meanwhile.
  /// Errors: `kafka_storage_error`.
  [[nodiscard]] rt::task<result<void>> sync_segments(offset end);
  /// Waits until the log is idle, syncs its segments and durably removes its marker, which voids its journal entries.
  /// Nothing may be appended meanwhile. In a failed directory the marker stays. Errors: `kafka_storage_error`.
  [[nodiscard]] rt::task<result<void>> leave_journal();
  /// As `leave_journal`, for a caller that has synced the whole file system since the last write. Returns the path of
  /// the marker, if there is one. The caller removes it durably, or fails the directory.
  [[nodiscard]] std::optional<std::string> leave_journal_after_bulk_sync();
  /// Stops syncing a segment that is about to be deleted.
  void forget(const std::shared_ptr<segment>& gone);

  /// Fails the log's directory, and returns the error for the caller.
  [[nodiscard]] error fail_directory(error why);

 private:
  /// The write that is under way. Syncs run beside it.
  ///
  ///     idle -> writing -> idle
  ///     idle -> writing_for_journal -> awaiting_journal -> idle
  enum class write_state : std::uint8_t { idle, writing, writing_for_journal, awaiting_journal };

  // sync_group::member
  void begin_write(bool defers_writeback) override;
  result<void> write() override;
  void end_write() override;
  void begin_sync(bool and_taken) override;
  result<void> sync() override { return round_sync_.run(); }
  void end_sync() override;
  void on_failed(const error& why) override;
  bool prepare_for_journal() override;
  void begin_journal_write(std::vector<journal_write>& into) override;
  void end_journal_write() override;
  [[nodiscard]] bool has_write_waiters() const override { return written_.has_waiters(); }
  bool begin_late_sync() override;
  void start_late_writeback() override { late_sync_.start_writeback(); }
  result<void> late_sync() override { return late_sync_.run(); }
  void end_late_sync() override { finish_sync(late_sync_); }

  void change_state(write_state from, write_state to);
  /// Decides whether the write that begins creates the marker or removes it.
  void plan_marker_change();
  /// Covers the written bytes; with `and_taken` also those that `write` is about to write.
  [[nodiscard]] sync_job plan_sync(bool and_taken);
  void finish_sync(sync_job& done);
  void advance_synced(offset end);

  const dependencies uses_;
  rt::owning_core core_;
  log_listener* listener_ = nullptr;

  std::vector<queued_write> queue_;
  offset queued_end_{0};
  bool are_epochs_changed_ = false;

  write_state state_ = write_state::idle;
  marker_state marker_;
  /// The last attempt to create the marker has failed.
  bool lacks_marker_ = false;
  // A worker uses these between `begin_*` and `end_*`.
  write_job write_;
  sync_job round_sync_;
  sync_job late_sync_;

  offset_gate written_;
  offset_gate synced_;
  offset segments_synced_end_{0};
  /// Segments with bytes that are written but not synced.
  std::vector<std::shared_ptr<segment>> unsynced_;
};

}  // namespace moldau::storage
