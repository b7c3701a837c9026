// The rounds of a `sync_group` that use the journal, and the background work that grows and frees its lane.
#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "core/base/assert.hpp"
#include "core/rt/file.hpp"
#include "server/storage/disk_scheduler.hpp"
#include "server/storage/journal/lane.hpp"
#include "server/storage/sync_group.hpp"

namespace moldau::storage {
namespace {

/// Above this many bytes of one log in a round, its file is synced instead. A producer's five requests in flight, with
/// default batches of 16 KiB, stay below it.
constexpr std::uint64_t journaled_bytes_max = 128U << 10U;
/// The same on a saturated disk. Rented disks allow one operation for about 40 KB of their bandwidth, and a log's own
/// sync takes one. So larger writes save bandwidth, and smaller ones save operations.
constexpr std::uint64_t saturated_journaled_bytes_max = 24U << 10U;
/// A directory's lanes together get a piece of filler at most this often, and a quarter of the disk's time.
constexpr auto filler_interval = std::chrono::milliseconds(12);
constexpr int filler_time_factor = 4;
/// A saturated disk needs its journal too.
constexpr auto filler_interval_max = std::chrono::milliseconds(100);
/// A release syncs this many logs in one job, so that it keeps no worker for long.
constexpr std::size_t logs_per_release_job = 8;
/// A release of more logs than this uses two workers.
constexpr std::size_t logs_per_release_worker = 32;

bool is_small_write(std::uint64_t bytes, const disk_scheduler* disk) {
  if (bytes <= saturated_journaled_bytes_max) return true;
  return bytes <= journaled_bytes_max && (disk == nullptr || !disk->is_saturated());
}

}  // namespace

journal_metrics::journal_metrics(base::metrics& in)
    : writes(in.make_counter("moldau_journal_writes_total", "Writes to a partition that the journal made durable")),
      missed_writes(in.make_counter("moldau_journal_missed_writes_total",
                                    "Small writes to a partition that synced its segment instead of the journal")),
      written_bytes(in.make_counter("moldau_journal_written_bytes_total", "Bytes of the journal's records")),
      size_bytes(in.make_gauge("moldau_journal_size_bytes", "Disk space of all journals")) {}

void sync_group::measure_journal(journal_metrics& into) {
  MOLDAU_ASSERT(journal_metrics_ == nullptr);
  journal_metrics_ = &into;
  if (lane_ != nullptr) into.size_bytes->add(static_cast<double>(lane_->size_bytes()));
}

void sync_group::use_journal(const std::string& directory, std::uint64_t size_bytes_max) {
  MOLDAU_ASSERT(lane_ == nullptr && members_.empty());
  lane_ = std::make_unique<journal_lane>(world_.files(), rt::join_path(directory, journal_file_name(world_.core())),
                                         size_bytes_max, world_.random());
}

bool sync_group::has_durable_lane() const {
  return lane_ != nullptr && lane_->size_bytes() > 0;
}

std::uint64_t sync_group::lane_id() const {
  return lane_->id();
}

bool sync_group::suits_journal(const member& log) const {
  return has_durable_lane() && is_small_write(log.queued_bytes_, scheduler_) &&
         log.queued_bytes_ + journal_entry_bytes <= lane_->room_bytes_max();
}

void sync_group::count_missed_sync(const member& log) {
  if (lane_ == nullptr || log.queued_bytes_ == 0 || log.queued_bytes_ > journaled_bytes_max) return;
  // Also on a saturated disk, because the lack of a lane may be the cause.
  lane_->count_missed_syncs(1);
  if (journal_metrics_ != nullptr && is_small_write(log.queued_bytes_, scheduler_)) {
    journal_metrics_->missed_writes->add();
  }
}

std::vector<sync_group::member*> sync_group::take_journal_logs() {
  std::vector<member*> taken;
  std::uint64_t room = lane_->room_bytes();
  std::erase_if(to_journal_, [&](member* log) {
    // Its earlier bytes have to be durable first.
    if (!log->rounds_.is_committed()) return false;
    const std::uint64_t size = log->queued_bytes_ + journal_entry_bytes;
    const bool is_eligible = suits_journal(*log) && log->prepare_for_journal();
    if (is_eligible && size <= room) {
      room -= size;
      taken.push_back(log);
      log->rounds_.move_to(round_state::queue::none);
    } else if (is_eligible && (!taken.empty() || lane_->has_unannounced_release())) {
      return false;
    } else {
      queue_write(*log, log->queued_bytes_);
    }
    return true;
  });
  return taken;
}

void sync_group::pass_small_writes_to_journal() {
  std::erase_if(to_write_, [&](member* log) {
    if (!log->rounds_.is_committed() || !suits_journal(*log)) return false;
    if (lane_->room_bytes() < lane_->room_bytes_max() || !log->prepare_for_journal()) return false;
    MOLDAU_ASSERT(queued_bytes_ >= log->queued_bytes_);
    queued_bytes_ -= log->queued_bytes_;
    log->rounds_.move_to(round_state::queue::journal);
    to_journal_.push_back(log);
    return true;
  });
  start_journal_work();
}

void sync_group::start_journal_work() {
  if (lane_ == nullptr || journal_busy_) return;
  if (const std::uint64_t size = lane_->wanted_size(); size > 0 && !growth_busy_ && lane_->may_grow(world_.now())) {
    running_.spawn(grow_journal(size));
  }
  // No record is under way, so every entry below the head is in a segment's file.
  if (!release_busy_ && lane_->wants_release()) running_.spawn(release_journal());
  if (to_journal_.empty()) return;
  std::vector<member*> logs = take_journal_logs();
  if (!logs.empty() || lane_->has_unannounced_release()) running_.spawn(journal_round(std::move(logs)));
}

rt::task<void> sync_group::journal_round(std::vector<member*> logs) {
  const rt::time_point begun = begin_timing();
  // Journal rule 6: the previous record is durable before the next one takes space.
  MOLDAU_ASSERT(!journal_busy_);
  journal_busy_ = true;
  ++stats_.journal_rounds;
  std::vector<journal_write> writes;
  bool has_write_waiters = false;
  for (member* log : logs) {
    log->rounds_.begin_journal_round();
    MOLDAU_ASSERT(log->unsynced_bytes() == log->queued_bytes_);
    log->syncing_ = log->take_queued();
    log->begin_journal_write(writes);
    has_write_waiters |= log->has_write_waiters();
  }
  const journal_record_header header = lane_->begin_record(writes);
  const std::uint64_t record_bytes = journal_record_size(writes);
  const auto end_writes = [&] {
    for (member* log : logs) log->end_write();
  };
  // Only acks=1 is worth waking the core in the middle of the job. The notice may arrive after the round has ended.
  const auto are_writes_ended = has_write_waiters ? std::make_shared<bool>(false) : nullptr;
  const auto done = co_await world_.offload([&]() -> result<void> {
    for (member* log : logs) MOLDAU_TRY(log->write());
    if (are_writes_ended != nullptr) {
      world_.post([are_writes_ended, &end_writes] {
        if (!std::exchange(*are_writes_ended, true)) end_writes();
      });
    }
    return lane_->write(header, writes);
  });
  const bool were_writes_ended = are_writes_ended != nullptr && std::exchange(*are_writes_ended, true);
  if (!done) fail(done.error());
  if (!failure_ && !were_writes_ended) end_writes();
  end_timing(begun);
  count_synced(logs);
  if (journal_metrics_ != nullptr) {
    journal_metrics_->writes->add(logs.size());
    journal_metrics_->written_bytes->add(record_bytes);
  }
  for (member* log : logs) {
    log->rounds_.note_journal_entries();
    if (!failure_) log->end_journal_write();
    log->rounds_.end_journal_round();
  }
  journal_busy_ = false;
  progress_.notify_all();
  start_rounds();
}

rt::task<void> sync_group::grow_journal(std::uint64_t to_bytes) {
  growth_busy_ = true;
  const rt::time_point begun = world_.now();
  const auto grown = co_await world_.offload([&] { return lane_->grow(to_bytes); });
  growth_busy_ = false;
  if (!grown) co_return fail(grown.error());
  if (*grown == journal_lane::growth::unfinished) {
    const auto interval = std::max<rt::duration>(filler_interval, filler_time_factor * (world_.now() - begun));
    lane_->pause_growth(begun + std::min<rt::duration>(interval, filler_interval_max) * world_.core_count());
  }
  if (*grown == journal_lane::growth::disk_full) {
    world_.log().warn("the disk is full: {} can't grow, so more writes sync their own segments", lane_->path());
  }
  const std::uint64_t before = lane_->size_bytes();
  lane_->end_growth(to_bytes, *grown);
  if (journal_metrics_ != nullptr) journal_metrics_->size_bytes->add(static_cast<double>(lane_->size_bytes() - before));
}

rt::task<void> sync_group::release_journal() {
  release_busy_ = true;
  const journal_lane::cursor end = lane_->head();
  for (member* log : members_) {
    if (log->rounds_.take_unreleased_entries()) to_release_.push_back(log);
  }
  rt::gate workers;
  if (to_release_.size() > logs_per_release_worker) workers.spawn(sync_released_logs());
  co_await sync_released_logs();
  co_await workers.drained();
  release_busy_ = false;
  if (failure_) co_return;
  // Journal rule 7: a release frees only entries whose segments were synced.
  MOLDAU_ASSERT(to_release_.empty());
  lane_->release(end);
}

rt::task<void> sync_group::sync_released_logs() {
  while (!failure_ && !to_release_.empty()) {
    std::vector<member*> logs;
    for (; logs.size() < logs_per_release_job && !to_release_.empty(); to_release_.pop_back()) {
      member* const log = to_release_.back();
      if (!log->begin_late_sync()) continue;
      log->rounds_.begin_release();
      logs.push_back(log);
    }
    if (logs.empty()) continue;
    const auto done = co_await world_.offload([&]() -> result<void> {
      for (member* log : logs) log->start_late_writeback();
      for (member* log : logs) MOLDAU_TRY(log->late_sync());
      return {};
    });
    if (!done) fail(done.error());
    for (member* log : logs) {
      if (!failure_) log->end_late_sync();
      log->rounds_.end_release();
    }
    progress_.notify_all();
  }
}

}  // namespace moldau::storage
