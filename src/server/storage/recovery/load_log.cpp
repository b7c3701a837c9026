// The order of a log's recovery.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "server/storage/recovery/steps.hpp"

namespace moldau::storage::recovery {
namespace {

/// Runs before `remove_stale_snapshots`: the snapshots show where the log should end, and the next start has to refuse
/// as well.
result<void> check_end(const recovery_state& state, offset end) {
  if (end >= state.options.written_end) return {};
  return fail(
      errc::corrupt_message,
      fmt::format(
          "{} ends at offset {}, but everything below {} had been written: restore the missing files from a copy",
          state.options.directory, end.value(), state.options.written_end.value()));
}

/// Checks every batch from the recovery point on. Those below are whole and on the disk, but the indexes and the
/// producers' snapshot may lack the last of them, so their headers are read.
result<void> recover(recovery_state& state, offset recovery_point) {
  MOLDAU_ASSERT(!state.out.segments.empty());
  const offset known = std::max(recovery_point, state.out.log_start);
  std::size_t first = 0;
  while (first + 1 < state.out.segments.size() && state.out.segments[first + 1]->base <= known) ++first;
  MOLDAU_TRY(load_finished_segments(state, first));
  const offset from = std::max(known, state.out.segments[first]->base);
  state.checked_from = from;
  // A segment that is checked from its start gets new indexes anyway.
  if (from > state.out.segments[first]->base) {
    MOLDAU_TRY_ASSIGN(const offset indexed, find_indexed_end(state, *state.out.segments[first]));
    state.checked_from = std::min(from, indexed);
  }
  // After a failed sync, any part of the indexes may be missing on the disk. Without a snapshot they are rebuilt.
  MOLDAU_TRY(load_producers(state, state.options.rewrite ? state.out.segments[first]->base : *state.checked_from));
  MOLDAU_TRY(replay_producers(state, state.out.segments[first]->base));
  state.out.saved = state.out.producers.map_end();
  for (std::size_t i = first; i < state.out.segments.size(); ++i) {
    segment& one = *state.out.segments[i];
    MOLDAU_TRY(recover_segment(state, i, from));
    if (i + 1 == state.out.segments.size()) break;
    one.indexes->times.maybe_append(one.largest_time.value_or(time_position{}));
    MOLDAU_TRY(write_indexes(state.files, one, take_index_write(one)));
    one.indexes.reset();
    const offset next = state.out.segments[i + 1]->base;
    MOLDAU_TRY(write_snapshot(state, next));
    state.out.saved = std::max(state.out.saved, next);
  }
  if (state.out.log_end < state.out.saved) {
    // The snapshot tells of batches that the disk has lost.
    MOLDAU_TRY(load_producers(state, state.out.log_end));
    MOLDAU_TRY(replay_producers(state, state.out.log_end));
  }
  // The last segment may be empty, and begin past the last batch.
  state.out.producers.set_map_end(state.out.log_end);
  // The previous process may have changed the folder's entries in the page cache only.
  return state.bulk != nullptr ? result<void>() : state.files.sync_directory(state.out.directory);
}

/// After a clean stop, only the last segment's end has to be found.
result<void> open_clean(recovery_state& state) {
  MOLDAU_TRY(load_finished_segments(state, state.out.segments.size() - 1));
  segment& last = *state.out.segments.back();
  MOLDAU_TRY_ASSIGN(const offset indexed, find_indexed_end(state, last));
  if (indexed == last.base && last.size > 0) return recover(state, std::max(state.options.recovery_point, last.base));
  MOLDAU_TRY_ASSIGN(const auto file, state.open_log(last));
  auto end = scan_closed_segment(state, last, *file);
  if (!end && !is_damage(end.error())) return std::unexpected<error>(std::move(end).error());
  if (!end || *end < last.size) {
    state.log.warn("{} was closed cleanly, but its last segment or that segment's index is damaged: the log is checked",
                   state.out.directory);
    return recover(state, last.base);
  }
  // No checksum covers the last batch's base offset, but a clean stop notes the log's end.
  const offset noted_end = state.options.recovery_point;
  if (noted_end > last.base && state.out.log_end > noted_end) return recover(state, noted_end);
  MOLDAU_TRY(load_producers(state, std::min(state.out.log_end, indexed)));
  // A clean stop leaves a snapshot at the end. Without it, the indexes may be stale too.
  if (state.checks_files() && last.size > 0 && state.out.producers.map_end() < state.out.log_end)
    return recover(state, state.out.log_end);
  state.out.saved = state.out.producers.map_end();
  return replay_producers(state, state.out.log_end);
}

/// Finds the log's end, and the producers' state there.
result<void> load_segments(recovery_state& state) {
  if (state.out.segments.empty()) {
    MOLDAU_TRY(check_end(state, state.out.log_start));
    return start_empty(state, state.out.log_start);
  }
  MOLDAU_TRY(state.options.clean_shutdown ? open_clean(state) : recover(state, state.options.recovery_point));
  MOLDAU_TRY(check_end(state, state.out.log_end));
  if (state.out.log_end < state.options.recorded_end) MOLDAU_TRY(note_loss(state, log_integrity::incomplete));
  if (state.out.log_end < state.options.recovery_point) {
    state.log.warn("{} ends at {}, below its recovery point {}: records that had been written are lost",
                   state.out.directory, state.out.log_end.value(), state.options.recovery_point.value());
  }
  if (state.out.log_end < state.out.log_start) {
    // Records that a checkpoint calls deleted must not come back, so none of these count.
    state.log.warn("{} ends at {}, below its start {}: it is emptied and starts there", state.out.directory,
                   state.out.log_end.value(), state.out.log_start.value());
    MOLDAU_TRY(drop_segments(state, 0));
    MOLDAU_TRY(start_empty(state, state.out.log_start));
  }
  return {};
}

/// These hold whatever the files contained: recovery repairs the log, or returns an error.
void assert_segments_are_usable(const loaded_log& log) {
  MOLDAU_ASSERT(!log.segments.empty());
  const auto is_out_of_order = [](const auto& one, const auto& next) { return one->base >= next->base; };
  MOLDAU_ASSERT(std::ranges::adjacent_find(log.segments, is_out_of_order) == log.segments.end());
  MOLDAU_ASSERT(log.segments.back()->indexes != nullptr);
  MOLDAU_ASSERT(log.segments.back()->base <= log.log_end);
  MOLDAU_ASSERT(log.log_start <= log.log_end);
}

result<void> run_steps(recovery_state& state) {
  MOLDAU_TRY(open_folder(state));
  MOLDAU_TRY(read_epochs(state));
  list_segments(state);
  MOLDAU_TRY(load_segments(state));
  assert_segments_are_usable(state.out);
  MOLDAU_TRY(prepare_active_indexes(state));
  if (state.options.checks_segments) MOLDAU_TRY(check_inventory(state));
  MOLDAU_TRY(check_epochs(state));
  MOLDAU_TRY(save_epochs(state));
  MOLDAU_TRY(list_set_aside(state));
  return remove_stale_snapshots(state);
}

}  // namespace

}  // namespace moldau::storage::recovery

namespace moldau::storage {

result<loaded_log> load_log(rt::file_system& files, const log_open_options& options, const storage_options& storage,
                            std::int64_t now_ms, const base::logger& log, const bulk_sync* bulk) {
  recovery::recovery_state state{
      .files = files, .options = options, .storage = storage, .now_ms = now_ms, .log = log, .bulk = bulk};
  loaded_log& out = state.out;
  out.directory = options.directory;
  out.partition = options.partition;
  out.options = options.options;
  out.checks_segments = options.checks_segments;
  out.replicated = options.replicated;
  MOLDAU_TRY(recovery::run_steps(state));
  out.saved = std::clamp(out.saved, out.log_start, out.log_end);
  return std::move(out);
}

}  // namespace moldau::storage
