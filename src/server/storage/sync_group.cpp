#include "server/storage/sync_group.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "core/base/assert.hpp"
#include "server/storage/disk_scheduler.hpp"
#include "server/storage/journal/lane.hpp"

namespace moldau::storage {

namespace {

/// From so many bytes on, what has gathered is written while a sync is under way, so that the disk needn't wait for the
/// copying. Less than that is quickly written, and gathering it all in one write costs less.
constexpr std::uint64_t write_ahead_bytes = 512U << 10U;

/// One job writes several logs before it syncs any, so that their disk writes overlap. That costs less than waking a
/// worker for each.
constexpr std::size_t logs_per_job = 8;

/// On a saturated disk, a round grows until its logs have this much on average, because each costs an operation.
constexpr std::uint64_t grown_bytes_per_log = 256U << 10U;
/// It also waits for the producers that the last round has answered, for this share of a sync's time.
constexpr int gathering_share = 8;
constexpr auto gathering_time_max = std::chrono::milliseconds(50);

/// Smaller writes, such as commits of offsets, never wait for a round to grow.
constexpr std::uint64_t growing_bytes_min = 8U << 10U;

/// The disk's work that unsynced bytes may amount to. Acknowledgements on other topics wait behind it. If they need no
/// sync, they may still wait for two turns of a follower.
constexpr auto synced_acks_backlog_time = std::chrono::milliseconds(1000);
constexpr auto unsynced_acks_backlog_time = std::chrono::milliseconds(1500);

bool should_round_grow(const disk_scheduler* disk, std::size_t logs, std::uint64_t bytes) {
  return disk != nullptr && disk->is_saturated() && bytes < logs * grown_bytes_per_log;
}

}  // namespace

void sync_group::pending_bytes::take(pending_bytes& other) {
  count += other.count;
  since = std::min(since, other.since);
  other = {};
}

sync_group::pending_bytes sync_group::member::take_queued() {
  if (queued_bytes_ == 0) return {};
  return {.count = std::exchange(queued_bytes_, 0), .since = queued_since_};
}

/// A round's writes: the next may begin once all its parts have told.
struct sync_group::write_phase {
  sync_group& group;
  std::size_t parts_left;

  void part_done() {
    if (--parts_left > 0) return;
    group.write_busy_ = false;
    group.start_rounds();
  }
};

/// One worker job's share of a round.
struct sync_group::part {
  explicit part(std::shared_ptr<write_phase> of) : phase(std::move(of)) {}

  /// Null in a round that only syncs.
  std::shared_ptr<write_phase> phase;
  std::vector<member*> logs;
  bool written_told = false;
  std::optional<error> failure;

  /// Once, after the writes: by the notice that the worker posts, or at the latest when the job is back.
  void tell_written() {
    if (std::exchange(written_told, true)) return;
    for (member* log : logs) {
      log->written_.take(log->writing_);
      log->end_write();
    }
    phase->part_done();
  }
};

sync_group::sync_group(rt::world& world, const storage_options& options, failure_callback on_failure)
    : world_(world),
      jobs_(std::max(1U, options.sync_jobs)),
      write_while_syncing_(options.write_while_syncing),
      limit_(world, write_while_syncing_ ? unsynced_acks_backlog_time : synced_acks_backlog_time),
      on_failure_(std::move(on_failure)) {}

sync_group::~sync_group() = default;

void sync_group::add(member& log) {
  members_.push_back(&log);
}

void sync_group::remove(member& log) {
  MOLDAU_ASSERT(log.unsynced_bytes() == 0 || failure_);
  std::erase(members_, &log);
  std::erase(to_write_, &log);
  std::erase(to_sync_, &log);
  std::erase(to_journal_, &log);
  std::erase(to_release_, &log);
}

void sync_group::mark_dirty(member& log, std::uint64_t bytes) {
  if (failure_) return;
  bytes_taken_.store(bytes_taken() + bytes, std::memory_order_relaxed);
  const round_state::queue queue = log.rounds_.queued_for();
  // A log that has waited for a round keeps its place. Otherwise each small append would make it wait for another one.
  const bool has_waited = queue == round_state::queue::journal && log.queued_bytes_ >= growing_bytes_min;
  if (log.queued_bytes_ == 0) log.queued_since_ = world_.now();
  limit_.update_log(log.unsynced_bytes(), log.unsynced_bytes() + bytes);
  log.queued_bytes_ += bytes;
  const bool may_grow =
      !has_waited && log.queued_bytes_ >= growing_bytes_min && should_round_grow(scheduler_, 1, log.queued_bytes_);
  if (queue != round_state::queue::write && (log.rounds_.is_journaling() || (suits_journal(log) && !may_grow))) {
    if (queue == round_state::queue::journal) return;
    log.rounds_.move_to(round_state::queue::journal);
    to_journal_.push_back(&log);
    // The round under way starts the next one.
    if (!journal_busy_) schedule();
    return;
  }
  if (queue == round_state::queue::journal) std::erase(to_journal_, &log);
  if (queue_write(log, queue == round_state::queue::write ? bytes : log.queued_bytes_)) schedule();
}

bool sync_group::queue_write(member& log, std::uint64_t bytes) {
  const bool was_much = std::exchange(queued_bytes_, queued_bytes_ + bytes) >= write_ahead_bytes;
  if (log.rounds_.move_to(round_state::queue::write) == round_state::queue::write) {
    return !was_much && queued_bytes_ >= write_ahead_bytes;
  }
  to_write_.push_back(&log);
  return true;
}

rt::time_point sync_group::begin_timing() {
  const rt::time_point now = world_.now();
  if (scheduler_ != nullptr) scheduler_->begin_sync(now);
  return now;
}

void sync_group::end_timing(rt::time_point begun) {
  const rt::time_point now = world_.now();
  if (scheduler_ != nullptr) scheduler_->end_sync(begun, now);
  if (sync_seconds_ != nullptr) sync_seconds_->observe(std::chrono::duration<double>(now - begun).count());
}

void sync_group::count_synced(const std::vector<member*>& logs) {
  if (failure_) return;
  pending_bytes synced;
  for (member* log : logs) {
    limit_.update_log(log->unsynced_bytes(), log->unsynced_bytes() - log->syncing_.count);
    synced.take(log->syncing_);
  }
  if (synced.count > 0) limit_.end_round(synced.count, synced.since);
}

void sync_group::schedule() {
  if (scheduled_) return;
  scheduled_ = true;
  // Posted, so that what else this pass of the core appends goes into the same round.
  running_.spawn([](sync_group& self) -> rt::task<void> {
    struct turn {
      rt::world& world;
      bool await_ready() const noexcept { return false; }
      void await_suspend(std::coroutine_handle<> waiting) {
        world.post([waiting] { waiting.resume(); });
      }
      void await_resume() const noexcept {}
    };
    co_await turn{self.world_};
    self.scheduled_ = false;
    self.start_rounds();
  }(*this));
}

void sync_group::start_rounds() {
  if (failure_) return;
  start_journal_work();
  const bool ahead = write_while_syncing_ || (queued_bytes_ >= write_ahead_bytes &&
                                              !should_round_grow(scheduler_, to_write_.size(), queued_bytes_));
  const bool can_write = !to_write_.empty() && !write_busy_;
  // What is written already doesn't wait for large writes; small ones it takes along.
  if (!to_sync_.empty() && !sync_busy_ && (ahead || !can_write)) running_.spawn(sync_round());
  if (can_write && (ahead || !sync_busy_)) running_.spawn(write_round(!sync_busy_));
}

rt::task<void> sync_group::write_round(bool and_sync) {
  write_busy_ = true;
  if (and_sync && !write_while_syncing_ && queued_bytes_ >= growing_bytes_min &&
      should_round_grow(scheduler_, to_write_.size(), queued_bytes_)) {
    sync_busy_ = true;
    co_await world_.sleep_for(std::min<rt::duration>(scheduler_->queue_time() / gathering_share, gathering_time_max));
    if (failure_) co_return;
    pass_small_writes_to_journal();
    if (to_write_.empty()) {
      write_busy_ = sync_busy_ = false;
      co_return start_rounds();
    }
  }
  std::vector<member*> logs = std::exchange(to_write_, {});
  if (and_sync) {
    sync_busy_ = true;
    // What an earlier round has only written is synced along.
    for (member* log : std::exchange(to_sync_, {})) {
      if (std::ranges::find(logs, log) == logs.end()) logs.push_back(log);
    }
    ++stats_.sync_rounds;
  }
  ++stats_.write_rounds;
  // A running sync also waits for the writebacks that start after it.
  const bool defers_writeback = !and_sync && limit_.needs_measurement();
  for (member* log : logs) {
    if (log->rounds_.move_to(round_state::queue::none) == round_state::queue::journal) std::erase(to_journal_, log);
    count_missed_sync(*log);
    MOLDAU_ASSERT(log->writing_.count == 0);
    log->writing_ = log->take_queued();
    log->rounds_.begin_write_round();
    log->begin_write(defers_writeback);
    if (and_sync) {
      log->rounds_.begin_sync();
      log->syncing_.take(log->written_);
      log->syncing_.take(log->writing_);
      log->begin_sync(true);
    }
  }
  co_await run_parts(logs, true, and_sync);
  if (and_sync) sync_busy_ = false;
  if (!failure_ && !and_sync) {
    for (member* log : logs) {
      if (log->rounds_.request_sync()) to_sync_.push_back(log);
    }
  }
  for (member* log : logs) log->rounds_.end_write_round();
  progress_.notify_all();
  start_rounds();
}

rt::task<void> sync_group::sync_round() {
  std::vector<member*> logs = std::exchange(to_sync_, {});
  sync_busy_ = true;
  ++stats_.sync_rounds;
  for (member* log : logs) {
    log->rounds_.begin_sync();
    log->syncing_.take(log->written_);
    log->begin_sync(false);
  }
  co_await run_parts(std::move(logs), false, true);
  sync_busy_ = false;
  progress_.notify_all();
  start_rounds();
}

rt::task<void> sync_group::run_parts(std::vector<member*> logs, bool write, bool sync) {
  const rt::time_point begun = sync ? begin_timing() : rt::time_point();
  const std::uint64_t bytes = write ? std::exchange(queued_bytes_, 0) : 0;
  const auto wanted = std::max<std::size_t>((logs.size() + logs_per_job - 1) / logs_per_job, bytes / write_ahead_bytes);
  const auto count = std::min<std::size_t>({jobs_, logs.size(), wanted});
  std::vector<std::shared_ptr<part>> parts(count);
  const auto phase = write ? std::make_shared<write_phase>(*this, count) : nullptr;
  for (auto& one : parts) one = std::make_shared<part>(phase);
  for (std::size_t i = 0; i < logs.size(); ++i) parts[i % count]->logs.push_back(logs[i]);

  co_await run_jobs(parts, write, sync);
  if (sync) end_timing(begun);
  if (sync) count_synced(logs);
  for (const auto& mine : parts) {
    if (write && !failure_) mine->tell_written();
    if (!sync) continue;
    for (member* log : mine->logs) {
      log->rounds_.end_sync();
      if (!failure_) log->end_sync();
    }
  }
}

rt::task<void> sync_group::run_jobs(const std::vector<std::shared_ptr<part>>& parts, bool write, bool sync) {
  rt::gate jobs;
  for (const auto& mine : parts) {
    jobs.spawn([](sync_group& self, std::shared_ptr<part> my, bool do_write, bool do_sync) -> rt::task<void> {
      co_await self.world_.offload([&] {
        if (do_write) {
          for (member* log : my->logs) {
            if (auto done = log->write(); !done) {
              my->failure = std::move(done).error();
              return;
            }
          }
          // acks=1 is answered while the sync goes on.
          if (do_sync) {
            self.world_.post([my] { my->tell_written(); });
          }
        }
        if (!do_sync) return;
        for (member* log : my->logs) {
          if (auto done = log->sync(); !done) {
            my->failure = std::move(done).error();
            return;
          }
        }
      });
    }(*this, mine, write, sync));
  }
  co_await jobs.drained();
  // A failure of one part spoils the directory: no other part is told that it is safe.
  for (const auto& mine : parts) {
    if (mine->failure) fail(*mine->failure);
  }
}

void sync_group::fail(const error& why) {
  if (failure_) return;
  failure_ = why;
  world_.log().error("{}", why.message);
  for (member* log : std::vector<member*>(members_)) log->on_failed(why);
  if (on_failure_) on_failure_(why);
  limit_.lift();
  progress_.notify_all();
}

rt::task<void> sync_group::idle(member& log) {
  while (log.rounds_.is_running() || (!failure_ && log.rounds_.is_waiting())) co_await progress_.wait();
}

rt::task<void> sync_group::until(std::function<bool()> holds) {
  while (!failure_ && !holds()) co_await progress_.wait();
}

rt::task<void> sync_group::drained() {
  co_await running_.drained();
}

}  // namespace moldau::storage
