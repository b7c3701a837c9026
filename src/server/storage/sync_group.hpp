#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/metrics.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/journal/format.hpp"
#include "server/storage/log_options.hpp"
#include "server/storage/unsynced_limit.hpp"
#include "server/storage/writer/round_state.hpp"

namespace moldau::storage {

class disk_scheduler;
class journal_lane;

/// The journal's metrics on one core.
struct journal_metrics {
  explicit journal_metrics(base::metrics& in);

  std::unique_ptr<base::counter> writes;
  std::unique_ptr<base::counter> missed_writes;
  std::unique_ptr<base::counter> written_bytes;
  std::unique_ptr<base::gauge> size_bytes;
};

/// Group commit for the logs of one directory on one core.
///
/// A log that has something to write says so (`mark_dirty`). A round takes all that say so, writes what they have
/// gathered on workers, tells them (`end_write`: acks=1 may be answered), syncs their files and tells them again
/// (`end_sync`: acks=all). What gathers meanwhile goes in the next round. A write waits for a sync under way unless
/// much has gathered, or `write_while_syncing` is set.
///
/// The group counts the bytes that aren't durable yet. Producers and followers ask its `limit` before they append.
///
/// With a journal, logs that have little to write take rounds of their own: one job writes their segments to the page
/// cache, and the same bytes durably to the journal. Their segments are synced later (docs/internals/journal.md).
///
/// A write or sync that fails is never retried: the group is failed for good, every member hears `on_failed`, the
/// owner's callback is called once, and nothing is written any more. Lives on one core; outlives its members.
class sync_group {
  /// Bytes on their way to the disk, and when the oldest of them was taken.
  struct pending_bytes {
    std::uint64_t count = 0;
    rt::time_point since = rt::time_point::max();

    /// Moves the bytes of `other` here.
    void take(pending_bytes& other);
  };

 public:
  /// One log as a round sees it. `begin_*`, `end_*` and `on_failed` are called on the core, `write` and `sync` on a
  /// worker, never two of one kind at once.
  class member {
   public:
    /// Takes what has gathered for `write`. With `defers_writeback`, the disk gets those bytes only with their sync.
    virtual void begin_write(bool defers_writeback) = 0;
    virtual result<void> write() = 0;
    virtual void end_write() = 0;
    /// Takes the files for `sync`: those that were written, with `and_taken` those that `write` is about to.
    virtual void begin_sync(bool and_taken) = 0;
    virtual result<void> sync() = 0;
    virtual void end_sync() = 0;
    /// Nothing will be written or synced any more.
    virtual void on_failed(const error& why) = 0;

    /// Whether the journal can take what has gathered. If not, the log's next write prepares it for a later round.
    virtual bool prepare_for_journal() = 0;
    /// `begin_write` that also lists the bytes. `write`, `end_write` and `end_journal_write` follow.
    virtual void begin_journal_write(std::vector<journal_write>& into) = 0;
    virtual void end_journal_write() = 0;
    [[nodiscard]] virtual bool has_write_waiters() const = 0;
    /// A sync of all written bytes, which may overlap with any round. False if there are none to sync.
    virtual bool begin_late_sync() = 0;
    virtual void start_late_writeback() = 0;
    virtual result<void> late_sync() = 0;
    virtual void end_late_sync() = 0;

    [[nodiscard]] std::uint64_t unsynced_bytes() const {
      return queued_bytes_ + writing_.count + written_.count + syncing_.count;
    }

   protected:
    virtual ~member() = default;

   private:
    friend sync_group;
    /// Empties the queue's count.
    [[nodiscard]] pending_bytes take_queued();

    round_state rounds_;
    std::uint64_t queued_bytes_ = 0;
    rt::time_point queued_since_{};
    pending_bytes writing_;
    pending_bytes written_;
    pending_bytes syncing_;
  };

  using failure_callback = std::move_only_function<void(const error& why)>;

  sync_group(rt::world& world, const storage_options& options, failure_callback on_failure);
  sync_group(const sync_group&) = delete;
  sync_group& operator=(const sync_group&) = delete;
  ~sync_group();

  /// Small writes go to this core's lane of the directory's journal, once there have been enough to pay for creating
  /// it. Call it before `add`. The owner replays and removes the journal (journal/replay.hpp).
  void use_journal(const std::string& directory, std::uint64_t size_bytes_max);
  [[nodiscard]] bool has_durable_lane() const;
  /// Only with a lane.
  [[nodiscard]] std::uint64_t lane_id() const;

  void add(member& log);
  /// The member must be idle: wait for `idle` first.
  void remove(member& log);

  /// Puts the log, which has `bytes` more to write, into the next round, which starts once the core has run what is
  /// queued now.
  void mark_dirty(member& log, std::uint64_t bytes = 0);
  /// Waits until the log is in no round and waits for none (or the group has failed and no job runs).
  [[nodiscard]] rt::task<void> idle(member& log);
  /// Waits until `holds` says so after a write or sync, or the directory has failed.
  [[nodiscard]] rt::task<void> until(std::function<bool()> holds);
  /// Waits until no round runs or is due. Call it before the group is destroyed.
  [[nodiscard]] rt::task<void> drained();

  [[nodiscard]] unsynced_limit& limit() { return limit_; }

  /// Fails the group, as a failed write does; for errors of other file operations in the directory.
  void fail(const error& why);
  [[nodiscard]] bool failed() const { return failure_.has_value(); }
  /// Why; only if `failed()`.
  [[nodiscard]] const error& failure() const { return *failure_; }

  struct statistics {
    std::uint64_t write_rounds = 0;
    std::uint64_t sync_rounds = 0;
    std::uint64_t journal_rounds = 0;
  };
  [[nodiscard]] const statistics& stats() const { return stats_; }
  /// How many bytes its logs have had to write so far. Any thread.
  [[nodiscard]] std::uint64_t bytes_taken() const { return bytes_taken_.load(std::memory_order_relaxed); }
  /// From now on each round that syncs tells `into` how many seconds it took. Null: nobody is told.
  void measure(base::histogram* into) { sync_seconds_ = into; }
  void measure_journal(journal_metrics& into);
  /// Tells the directory's scheduler of each round that syncs. Call it before `add`.
  void report_syncs_to(disk_scheduler& scheduler) { scheduler_ = &scheduler; }

 private:
  struct part;
  struct write_phase;

  /// Call around each round that syncs.
  [[nodiscard]] rt::time_point begin_timing();
  void end_timing(rt::time_point begun);
  /// Call after a round has made the logs' bytes durable. Waiting writers are resumed inside the call.
  void count_synced(const std::vector<member*>& logs);
  void schedule();
  void start_rounds();
  rt::task<void> write_round(bool and_sync);
  rt::task<void> sync_round();
  rt::task<void> run_parts(std::vector<member*> logs, bool write, bool sync);
  /// Runs one worker job for each part, and fails the group if one fails.
  rt::task<void> run_jobs(const std::vector<std::shared_ptr<part>>& parts, bool write, bool sync);
  /// Puts the log into the next write round. Returns whether that may let a round start.
  bool queue_write(member& log, std::uint64_t bytes);

  // journal/rounds.cpp
  [[nodiscard]] bool suits_journal(const member& log) const;
  void count_missed_sync(const member& log);
  /// The logs of the next record. Those that the journal can't take are passed to the next write round.
  [[nodiscard]] std::vector<member*> take_journal_logs();
  /// After a write round has waited to grow. Logs that the journal would hand back stay in that round.
  void pass_small_writes_to_journal();
  void start_journal_work();
  rt::task<void> journal_round(std::vector<member*> logs);
  rt::task<void> grow_journal(std::uint64_t to_bytes);
  /// Syncs the segments of all logs with entries, which frees the lane.
  rt::task<void> release_journal();
  rt::task<void> sync_released_logs();

  rt::world& world_;
  const unsigned jobs_;
  const bool write_while_syncing_;
  unsynced_limit limit_;
  failure_callback on_failure_;
  std::optional<error> failure_;
  std::vector<member*> members_;
  std::vector<member*> to_write_;
  std::vector<member*> to_sync_;
  /// What `to_write_` has to write.
  std::uint64_t queued_bytes_ = 0;
  bool scheduled_ = false;
  bool write_busy_ = false;
  bool sync_busy_ = false;
  /// Null without a journal.
  std::unique_ptr<journal_lane> lane_;
  std::vector<member*> to_journal_;
  std::vector<member*> to_release_;
  bool journal_busy_ = false;
  bool growth_busy_ = false;
  bool release_busy_ = false;
  rt::event progress_;
  rt::gate running_;
  statistics stats_;
  std::atomic<std::uint64_t> bytes_taken_ = 0;
  disk_scheduler* scheduler_ = nullptr;
  base::histogram* sync_seconds_ = nullptr;
  journal_metrics* journal_metrics_ = nullptr;
};

}  // namespace moldau::storage
