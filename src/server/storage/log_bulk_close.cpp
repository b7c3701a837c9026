// Closes many logs with two syncs of their file system.
//
// The first sync makes the segments durable. Indexes, snapshots, summaries and the removals of markers follow in any
// order, and the second sync makes those durable. A power cut in between is safe: the recovery points on the disk are
// still the old ones, so recovery ignores the new snapshots and index entries.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/base/assert.hpp"
#include "core/bytes/crc32c.hpp"
#include "server/storage/bulk_sync.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/log.hpp"
#include "server/storage/parallel_jobs.hpp"
#include "server/storage/save_job.hpp"
#include "server/storage/segment.hpp"

namespace moldau::storage {

/// One log in `save_together`.
struct log::bulk_closing {
  log& of;
  /// Of the log's `changing_`.
  async_mutex::guard held;
  /// The log's end before the first sync.
  offset end;
  bool is_segment_covered = false;
  save_job job = {};
  std::optional<log_summary> summary = {};
  bool is_disk_full = false;

  /// Whether the active segment has all batches, and no other segment needs work.
  [[nodiscard]] bool is_settled() const {
    return of.usable() && of.segments_.rolled().empty() && of.log_end_ == end && of.synced_end() == end;
  }

  /// Call it after the first sync.
  void plan() {
    auto marker = of.writer_.leave_journal_after_bulk_sync();
    job = of.plan_save(index_sync::never, true);
    // Journal rules 4 and 5.
    MOLDAU_ASSERT(job.of->synced == job.size_bytes);
    if (marker) job.obsolete_files.push_back(*std::move(marker));
    if (!of.checks_segments_ || end == offset(0)) return;
    summary = of.summarize();
    summary->segments.back().end = end;
    if (!job.snapshot.empty()) summary->snapshot = {.at = end, .value = bytes::crc32c(job.snapshot)};
  }

  /// Blocks.
  [[nodiscard]] result<void> write(rt::file_system& files) {
    MOLDAU_TRY(job.run(files));
    auto written = summary ? overwrite_summary(files, job.of->directory(), *summary) : result<void>();
    if (written) return written;
    // A missing or outdated summary only slows the next start.
    is_disk_full = written.error().code == errc::disk_full;
    return is_disk_full || written.error().code == errc::would_block ? result<void>() : written;
  }
};

rt::task<std::vector<log*>> log::save_together(std::vector<log*> logs, const bulk_sync& bulk) {
  rt::world& world = logs.front()->world_;
  sync_group& group = logs.front()->sync_;
  std::vector<bulk_closing> all;
  std::vector<std::string> folders;
  std::vector<std::string> active_segments;
  // Null for a closed file, which is synced.
  std::vector<std::shared_ptr<rt::file>> active_files;
  for (log* one : logs) {
    MOLDAU_ASSERT(&one->sync_ == &group);
    auto held = co_await one->changing_.lock();
    co_await one->writer_.idle();
    bulk_closing next{.of = *one, .held = std::move(held), .end = one->log_end_};
    if (!next.is_settled()) continue;
    all.push_back(std::move(next));
    folders.push_back(one->directory_);
    active_segments.push_back(one->segments_.active().path(names::log));
    active_files.push_back(one->segments_.active().log_file.get());
  }
  const auto is_synced = co_await world.offload([&]() -> result<bool> {
    if (!bulk.suits(folders)) return false;
    for (std::size_t i = 0; i < all.size(); ++i) {
      all[i].is_segment_covered = bulk.covers(active_segments[i]);
      if (const auto file = std::move(active_files[i])) MOLDAU_TRY(bulk.adopt(*file, active_segments[i]));
    }
    MOLDAU_TRY(bulk.sync());
    return true;
  });
  std::vector<log*> saved;
  if (!is_synced) group.fail(is_synced.error());
  if (!is_synced.value_or(false)) co_return saved;

  std::vector<bulk_closing*> planned;
  for (bulk_closing& one : all) {
    if (!one.is_segment_covered || !one.is_settled()) continue;
    one.plan();
    planned.push_back(&one);
  }
  const auto write = [&](std::size_t i) { return planned[i]->write(world.files()); };
  const auto remove_obsolete = [&](std::size_t i) {
    return remove_files(world.files(), planned[i]->job.obsolete_files);
  };
  auto done = co_await run_in_parallel(world, planned.size(), write);
  // Apart from the writes: ext4 without a journal is slow to create files among recently deleted ones.
  if (done) done = co_await run_in_parallel(world, planned.size(), remove_obsolete);
  if (done) done = co_await world.offload([&] { return bulk.sync(); });
  if (!done) group.fail(done.error());
  if (group.failed()) co_return saved;
  for (bulk_closing* one : planned) {
    one->of.finish_save(one->job, true);
    if (one->is_disk_full) {
      world.log().warn("the disk is full: the next start reads the segments of {} to check their indexes",
                       one->of.directory_);
    }
    saved.push_back(&one->of);
  }
  co_return saved;
}

rt::task<void> log::close_together(std::vector<log*> logs, const bulk_sync& bulk) {
  if (logs.empty()) co_return;
  const std::vector<log*> saved = co_await save_together(std::move(logs), bulk);
  for (log* one : saved) co_await one->abandon();
}

}  // namespace moldau::storage
