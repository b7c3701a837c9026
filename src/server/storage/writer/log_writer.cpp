#include "server/storage/writer/log_writer.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "server/storage/epoch_cache.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/segment.hpp"
#include "server/storage/segments/segment_set.hpp"
#include "server/storage/tail_cache.hpp"

namespace moldau::storage {

void log_writer::reset(offset end) {
  // A write or sync under way would move the marks past the new end.
  MOLDAU_ASSERT(write_.writes.empty() && round_sync_.empty() && late_sync_.empty());
  // Journal rule 1: a replay would put the old bytes back.
  MOLDAU_ASSERT(!marker_.exists());
  written_.retreat(end);
  synced_.retreat(end);
  queued_end_ = write_.end = segments_synced_end_ = end;
  unsynced_.clear();
}

void log_writer::close(const error& why) {
  // Journal rules 4 and 8: the marker goes before the log closes, because the lane is reused or removed next.
  MOLDAU_ASSERT(!marker_.exists() || uses_.group.failed());
  written_.fail(why);
  synced_.fail(why);
}

void log_writer::forget(const std::shared_ptr<segment>& gone) {
  // Journal rule 4: the marker goes before its segment.
  MOLDAU_ASSERT(!marker_.is_in_use_for(gone->base));
  std::erase(unsynced_, gone);
}

error log_writer::fail_directory(error why) {
  uses_.group.fail(why);
  return {.code = errc::kafka_storage_error, .message = std::move(why.message)};
}

void log_writer::on_failed(const error& why) {
  const error told{.code = errc::kafka_storage_error, .message = why.message};
  queue_.clear();
  uses_.tail.clear();
  written_.fail(told);
  synced_.fail(told);
  if (listener_ != nullptr) listener_->on_failed(told);
}

void log_writer::change_state(write_state from, write_state to) {
  MOLDAU_ASSERT(core_.is_current() && state_ == from);
  state_ = to;
}

// Writes

void log_writer::begin_write(bool defers_writeback) {
  change_state(write_state::idle, write_state::writing);
  MOLDAU_ASSERT(write_.writes.empty() && written_.reached() <= queued_end_);
  std::swap(queue_, write_.writes);
  write_.end = queued_end_;
  write_.defers_writeback = defers_writeback;
  if (std::exchange(are_epochs_changed_, false)) write_.epochs = uses_.epochs.encode();
  plan_marker_change();
}

void log_writer::plan_marker_change() {
  const bool rolls = std::ranges::any_of(write_.writes, [](const queued_write& one) { return !one.to->created; });
  if (rolls) {
    // Journal rule 4: the job syncs these before it removes the marker.
    write_.unsynced = unsynced_;
    // The job closes those; these need no sync.
    for (const auto& one : uses_.segments.rolled()) {
      if (one->synced == one->size) one->log_file.close();
    }
    if (marker_.is_wanted()) marker_.cancel_request();
    if (!marker_.exists()) return;
    write_.marker_to_remove = marker_.marker();
    marker_.begin_removal();
  } else if (marker_.is_wanted()) {
    // Journal rule 2: the lane is durable before a marker.
    MOLDAU_ASSERT(uses_.group.has_durable_lane());
    write_.marker_to_create = {
        .lane = uses_.world.core(), .segment_base = uses_.segments.active().base, .id = uses_.world.random()};
    write_.lane_id = uses_.group.lane_id();
    marker_.begin_creation(*write_.marker_to_create);
  }
}

result<void> log_writer::write() {
  return write_.run(uses_.world.files(), uses_.directory, uses_.storage);
}

void log_writer::end_write() {
  if (write_.is_journaled) {
    change_state(write_state::writing_for_journal, write_state::awaiting_journal);
  } else {
    change_state(write_state::writing, write_state::idle);
  }
  for (const queued_write& one : write_.writes) {
    segment& to = *one.to;
    // Bytes reach a file in order, without holes.
    MOLDAU_ASSERT(one.position <= to.written && one.position + one.bytes.size() <= to.size);
    to.written = std::max(to.written, one.position + one.bytes.size());
    if (to.written > to.synced && (unsynced_.empty() || unsynced_.back() != one.to)) {
      if (std::ranges::find(unsynced_, one.to) == unsynced_.end()) unsynced_.push_back(one.to);
    }
  }
  // A segment's file is closed only after a sync has covered all of it.
  for (const auto& closed : write_.found_closed)
    MOLDAU_ASSERT(closed->synced == closed->written || closed->is_synced_by_roll);
  if (write_.marker_to_remove) marker_.end_removal();
  if (write_.marker_to_create) {
    marker_.end_creation(write_.is_marker_created);
    const bool has_warned = std::exchange(lacks_marker_, !write_.is_marker_created);
    if (lacks_marker_ && !has_warned) {
      uses_.world.log().warn(
          "{} has no disk space or file descriptor for its journal marker, so its writes sync their own segment",
          uses_.directory);
    }
  }
  // A worker may still be copying these batches into the journal.
  if (!write_.is_journaled) write_.clear();
  written_.advance(write_.end);
  if (listener_ != nullptr) listener_->on_written();
}

rt::task<void> log_writer::save_epochs() {
  return uses_.group.until([this] {
    // An epoch that has just begun waits for its first batch, unless a round is requested.
    if (are_epochs_changed_) request_round();
    return !are_epochs_changed_ && !write_.epochs;
  });
}

// Syncs

sync_job log_writer::plan_sync(bool and_taken) {
  sync_job out(and_taken ? write_.end : written_.reached());
  for (const auto& one : unsynced_) out.cover(one, one->written, uses_.options);
  if (and_taken) {
    for (const queued_write& one : write_.writes) out.cover(one.to, one.position + one.bytes.size(), uses_.options);
  }
  return out;
}

void log_writer::finish_sync(sync_job& done) {
  MOLDAU_ASSERT(core_.is_current() && done.end() <= written_.reached());
  // Journal rule 7: after a failure the page cache may have dropped bytes, so no sync counts.
  MOLDAU_ASSERT(!uses_.group.failed());
  done.finish();
  std::erase_if(unsynced_, [](const auto& one) { return one->synced >= one->written; });
  segments_synced_end_ = std::max(segments_synced_end_, done.end());
}

void log_writer::advance_synced(offset end) {
  // Journal rule 7: nothing is acknowledged after a failure.
  MOLDAU_ASSERT(!uses_.group.failed() && end <= written_.reached());
  synced_.advance(end);
  if (listener_ != nullptr) listener_->on_synced();
}

void log_writer::begin_sync(bool and_taken) {
  round_sync_ = plan_sync(and_taken);
}

void log_writer::end_sync() {
  finish_sync(round_sync_);
  advance_synced(round_sync_.end());
}

bool log_writer::begin_late_sync() {
  if (unsynced_.empty()) return false;
  late_sync_ = plan_sync(false);
  return true;
}

rt::task<result<void>> log_writer::sync_segments(offset end) {
  MOLDAU_CO_TRY(co_await synced_.wait(end));
  if (segments_synced_end_ >= end) co_return result<void>{};
  sync_job job = plan_sync(false);
  const auto done = co_await uses_.world.offload([&] { return job.run(); });
  if (!done) co_return std::unexpected<error>(fail_directory(done.error()));
  if (uses_.group.failed()) co_return fail(errc::kafka_storage_error, uses_.group.failure().message);
  finish_sync(job);
  co_return result<void>{};
}

// The journal

bool log_writer::prepare_for_journal() {
  if (queue_.empty()) return false;
  marker_.request();
  return marker_.exists_for(uses_.segments.active().base) && !are_epochs_changed_ &&
         synced_.reached() == written_.reached();
}

void log_writer::begin_journal_write(std::vector<journal_write>& into) {
  begin_write(false);
  change_state(write_state::writing, write_state::writing_for_journal);
  write_.is_journaled = true;
  // Journal rule 3: a log's earlier bytes, and its leader epochs, are durable before an entry follows them.
  MOLDAU_ASSERT(synced_.reached() == written_.reached() && !write_.epochs);
  for (const queued_write& one : write_.writes) {
    // Journal rule 1: a segment only grows while its marker exists.
    MOLDAU_ASSERT(one.to->created && one.position >= one.to->written);
    into.push_back({.marker_id = marker_.use_for(one.to->base), .segment_position = one.position, .bytes = one.bytes});
  }
}

void log_writer::end_journal_write() {
  change_state(write_state::awaiting_journal, write_state::idle);
  MOLDAU_ASSERT(write_.end == written_.reached());
  write_.clear();
  advance_synced(write_.end);
}

rt::task<void> log_writer::await_marker_removal(offset segment_base) {
  return uses_.group.until([this, segment_base] { return !marker_.exists_for(segment_base); });
}

rt::task<result<void>> log_writer::leave_journal() {
  co_await idle();
  // After a failure the next start needs the marker.
  if (!marker_.exists() || uses_.group.failed()) co_return result<void>{};
  MOLDAU_CO_TRY(co_await sync_segments(written_.reached()));
  // A release may have begun meanwhile. None takes this log from now on, since it has nothing to sync.
  co_await idle();
  if (!marker_.exists() || uses_.group.failed()) co_return result<void>{};
  // Journal rule 4: the segment is synced before its marker is removed.
  MOLDAU_ASSERT(unsynced_.empty());
  const std::string path = rt::join_path(uses_.directory, marker_.marker().file_name());
  // No round may use the marker from here on, and the caller waits for the file's removal.
  marker_.begin_removal();
  marker_.end_removal();
  const auto done = co_await uses_.world.offload([&]() -> result<void> {
    MOLDAU_TRY(remove_files(uses_.world.files(), {path}));
    return uses_.world.files().sync_directory(uses_.directory);
  });
  if (!done) co_return std::unexpected<error>(fail_directory(done.error()));
  co_await idle();
  co_return result<void>{};
}

std::optional<std::string> log_writer::leave_journal_after_bulk_sync() {
  MOLDAU_ASSERT(state_ == write_state::idle && synced_.reached() == queued_end_);
  sync_job covered = plan_sync(false);
  finish_sync(covered);
  if (!marker_.exists()) return std::nullopt;
  std::string path = rt::join_path(uses_.directory, marker_.marker().file_name());
  marker_.begin_removal();
  marker_.end_removal();
  return path;
}

}  // namespace moldau::storage
