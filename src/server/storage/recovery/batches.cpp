// Recovery's walk over a segment's batches: it checks and indexes them, and cuts off a damaged tail.
#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "core/base/assert.hpp"
#include "core/wire/record_batch.hpp"
#include "server/storage/batch_walk.hpp"
#include "server/storage/bulk_sync.hpp"
#include "server/storage/failed_sync.hpp"
#include "server/storage/recovery/batch_pieces.hpp"
#include "server/storage/recovery/steps.hpp"

namespace moldau::storage::recovery {
namespace {

void index_batch(recovery_state& state, segment& one, const wire::batch_view& batch, std::uint64_t position,
                 std::uint64_t size) {
  one.on_batch(position, size, batch.last_offset(), batch.max_timestamp_ms(),
               state.options.options.index_interval_bytes);
  state.out.log_end = batch.next_offset();
  state.last_batch = {.epoch = batch.leader_epoch(), .last = batch.last_offset()};
}

void apply_batch(recovery_state& state, segment& one, const wire::batch_view& batch, std::uint64_t position,
                 std::uint64_t size) {
  index_batch(state, one, batch, position, size);
  // Deleted records have no epochs, but they tell what the producers wrote last and which transactions have ended.
  const offset begins = std::max(batch.base_offset(), state.out.log_start);
  state.are_epochs_wrong |=
      batch.last_offset() >= state.out.log_start && state.out.epochs.epoch_for(begins) < batch.leader_epoch();
  if (batch.last_offset() < state.out.producers.map_end()) return;
  const auto done = state.out.producers.update(batch);
  if (done && done->aborted) {
    one.aborted.push_back({.producer_id = done->producer_id,
                           .first_offset = done->first_offset,
                           .last_offset = done->last_offset,
                           .last_stable_offset = state.out.producers.last_stable_offset_after(*done)});
  }
}

using batch_handler = void (*)(recovery_state&, segment&, const wire::batch_view&, std::uint64_t position,
                               std::uint64_t size);

/// Where the last batch of a walk begins and ends.
struct walked_range {
  std::uint64_t last = 0;
  std::uint64_t end = 0;
};

/// Passes the batches' headers to `handle`, from `position` to the end or to the first batch that reaches `known`. The
/// log ends there for now.
result<walked_range> walk_headers(recovery_state& state, segment& one, rt::file& file, std::uint64_t position,
                                  offset known, batch_handler handle) {
  MOLDAU_TRY_ASSIGN(const auto first, read_batch_info(file, access::blocking, 0, one.size));
  if (first) one.first_timestamp_ms = first->max_timestamp_ms;
  one.bytes_since_index_entry = 0;
  state.out.log_end = one.base;
  walked_range out{.last = position, .end = position};
  batch_walk walk(file, position, one.size);
  // The bytes behind the offset `known` haven't been checked.
  while (state.out.log_end < known) {
    MOLDAU_TRY_ASSIGN(const auto batch, walk.next_header());
    if (!batch || batch->last_offset() >= known) break;
    if (batch->base_offset() < state.out.log_end) return fail(errc::corrupt_message, "a batch's offset is too low");
    out = {.last = walk.position(), .end = walk.next_position()};
    handle(state, one, *batch, out.last, out.end - out.last);
  }
  return out;
}

/// Checks that a whole batch lies at that position, and begins at or below that offset.
result<void> check_batch(const segment& one, rt::file& file, const offset_position& at) {
  MOLDAU_TRY_ASSIGN(const auto header, read_batch_info(file, access::blocking, at.position, one.size));
  if (header && header->base <= at.offset) {
    MOLDAU_TRY_ASSIGN(const bool is_whole, has_valid_checksum(file, at.position, header->size));
    if (is_whole) return {};
  }
  return fail(errc::corrupt_message, "no whole batch is where one should be");
}

/// Applies the batches below the recovery point, in the segment that holds it. Returns the position of the first batch
/// that reaches it. Damage is an error that `is_damage`.
result<std::uint64_t> scan_known_batches(recovery_state& state, segment& one, rt::file& file, offset known) {
  MOLDAU_TRY(read_aborted(state, one));
  // Index entries that were written after the producers' snapshot may be incomplete.
  MOLDAU_TRY(load_indexes(state, one, std::clamp(state.out.producers.map_end(), one.base, known)));
  const offset_position from = one.indexes->offsets.back();
  // A walk from a wrong position would cut the segment at a wrong place.
  if (from.position > 0) MOLDAU_TRY(check_batch(one, file, from));
  MOLDAU_TRY_ASSIGN(const walked_range taken, walk_headers(state, one, file, from.position, known, apply_batch));
  // If the disk has lost the last batch's body, a later start would cut there, with all that was appended since.
  if (taken.end > taken.last) {
    MOLDAU_TRY(check_batch(one, file, {state.out.log_end - 1, static_cast<std::uint32_t>(taken.last)}));
  }
  return taken.end;
}

/// The offset that every batch of a segment lies below.
offset offset_limit_of(const recovery_state& state, std::size_t index) {
  const offset farthest =
      state.out.segments[index]->base + (std::int64_t{std::numeric_limits<std::int32_t>::max()} + 1);
  return index + 1 < state.out.segments.size() ? std::min(farthest, state.out.segments[index + 1]->base) : farthest;
}

/// The base offset of a whole batch, which its checksum doesn't cover. If the stated one is impossible, the next batch
/// may show the right one, and for the last batch the recovery point may. Nothing if they don't.
result<std::optional<offset>> find_base_offset(const recovery_state& state, const wire::batch_view& batch,
                                               std::size_t in, rt::file& file, std::uint64_t next_position) {
  const offset says = batch.base_offset();
  const bool can_be = says >= state.out.log_end && batch.last_offset() < offset_limit_of(state, in);
  if (can_be && says == state.out.log_end) return says;
  const auto there = read_batch_info(file, access::blocking, next_position, state.out.segments[in]->size);
  if (!there && !is_damage(there.error())) return std::unexpected<error>(there.error());
  offset next = there && *there ? (*there)->base : no_end;
  if (next == no_end && in + 1 < state.out.segments.size()) next = state.out.segments[in + 1]->base;
  const offset last = state.out.log_end + batch.last_offset_delta();
  if (next == no_end && last + 1 == state.options.recovery_point) next = last + 1;
  // Compaction leaves gaps, so it may begin later than the one before ends.
  if (can_be && batch.last_offset() < next) return says;
  if (next != no_end && last < next && last < offset_limit_of(state, in) && !batch.is_legacy())
    return state.out.log_end;
  return can_be ? std::optional(says) : std::nullopt;
}

/// Notes the loss in a replicated log, and returns whether other replicas have to repair it. Only the end of the last
/// segment can be an unfinished write, and only after a crash.
result<bool> note_cut(recovery_state& state, std::size_t index, rt::file& file, std::uint64_t position) {
  if (!state.options.replicated) return false;
  bool is_torn = !state.options.clean_shutdown && index + 1 == state.out.segments.size();
  if (is_torn) {
    MOLDAU_TRY_ASSIGN(is_torn, looks_torn(file, position, state.out.segments[index]->size));
  }
  MOLDAU_TRY(note_loss(state, is_torn ? log_integrity::torn : log_integrity::incomplete));
  return !is_torn;
}

/// Loads the part of a segment below `known`. Returns the position at which the check of its batches begins.
result<std::uint64_t> find_first_unchecked(recovery_state& state, segment& one, rt::file& file, offset known) {
  std::uint64_t start = 0;
  one.aborted.clear();
  if (known > one.base) {
    const auto reached = scan_known_batches(state, one, file, known);
    if (reached) {
      start = *reached;
    } else {
      if (!is_damage(reached.error())) return std::unexpected<error>(reached.error());
      // The whole segment is checked, and applied to the producers again.
      state.checked_from = state.out.saved = one.base;
      MOLDAU_TRY(load_producers(state, one.base));
      MOLDAU_TRY(replay_producers(state, one.base));
    }
  }
  if (start == 0) {
    one.indexes = std::make_unique<active_indexes>(one.base);
    one.largest_time.reset();
    one.aborted.clear();
    one.aborted_persisted = 0;
    one.bytes_since_index_entry = one.offset_index_bytes = one.time_index_bytes = 0;
    state.out.log_end = one.base;
  }
  return start;
}

struct valid_part {
  std::uint64_t end = 0;
  /// The fault of the bytes behind `end`, if there are any.
  std::string fault;
  /// Whether the check has corrected a batch in the file.
  bool has_written = false;
};

/// Checks and applies the batches from `start` on, up to the first invalid one.
result<valid_part> check_batches(recovery_state& state, std::size_t index, rt::file& file, std::uint64_t start) {
  segment& one = *state.out.segments[index];
  batch_walk walk(file, start, one.size);
  std::string why = "the last batch is cut short";
  bool has_written = false;
  while (true) {
    auto next = walk.next_wherever_it_belongs();
    if (!next) {
      if (!is_damage(next.error())) return std::unexpected<error>(std::move(next).error());
      why = next.error().message;
      break;
    }
    if (!*next) break;
    wire::batch_view batch = **next;
    const std::uint64_t size = walk.next_position() - walk.position();
    const bool is_header_only = batch.size_bytes() < size;
    MOLDAU_TRY_ASSIGN(const bool is_whole, is_header_only ? has_valid_checksum(file, walk.position(), size)
                                                          : result<bool>(batch.is_crc_ok()));
    std::optional<offset> begins;
    if (is_whole) {
      MOLDAU_TRY_ASSIGN(begins, find_base_offset(state, batch, index, file, walk.next_position()));
    }
    if (!begins) {
      why = is_whole ? "a batch's offset is wrong" : "a batch's checksum is wrong";
      start = walk.position();
      break;
    }
    shared_bytes mended;
    if (*begins != batch.base_offset()) {
      state.log.warn(
          "{}: the batch at position {} has the base offset {}, but the batches around it show that it is {}: this "
          "is corrected",
          one.path(names::log), walk.position(), batch.base_offset().value(), begins->value());
      mended = shared_bytes::copy_of(batch.bytes());
      wire::set_base_offset(mended.writable(), *begins);
      batch = wire::batch_view(mended);
    }
    if (state.options.rewrite && is_header_only) MOLDAU_TRY(rewrite_batch(file, walk.position(), size));
    if (state.options.rewrite || !mended.empty()) MOLDAU_TRY(file.write_at(walk.position(), batch.bytes()));
    has_written |= !mended.empty();
    apply_batch(state, one, batch, walk.position(), size);
    start = walk.next_position();
  }
  return valid_part{.end = start, .fault = std::move(why), .has_written = has_written};
}

result<void> cut_tail(recovery_state& state, std::size_t index, rt::file& file, const valid_part& valid) {
  const segment& one = *state.out.segments[index];
  MOLDAU_ASSERT(valid.end < one.size && !valid.fault.empty());
  if (state.out.log_end < state.options.must_reach) {
    return fail(
        errc::corrupt_message,
        fmt::format("{} is damaged at position {}, where offset {} should be ({}), but everything below {} had been "
                    "written. Cutting the file there would lose the records behind it: restore it from a copy",
                    one.path(names::log), valid.end, state.out.log_end.value(), valid.fault,
                    state.options.must_reach.value()));
  }
  state.log.warn("{} is cut from {} to {} bytes: {}", one.path(names::log), one.size, valid.end, valid.fault);
  MOLDAU_TRY_ASSIGN(const bool is_damaged, note_cut(state, index, file, valid.end));
  // The metadata log has no `checks_segments`: its quorum repairs it.
  const bool sets_aside = is_damaged && state.options.checks_segments;
  if (sets_aside) {
    const offset end = index + 1 < state.out.segments.size() ? state.out.segments[index + 1]->base : no_end;
    MOLDAU_TRY(set_tail_aside(state.files, state.out.directory, file, valid.end, state.out.log_end, end));
    state.has_set_aside = true;
  }
  // The later segments go first, or a power cut would leave a log with a gap.
  MOLDAU_TRY(drop_segments(state, index + 1, sets_aside));
  MOLDAU_ASSERT(&one == state.out.segments.back().get());
  MOLDAU_TRY(file.truncate(valid.end));
  state.out.truncated_bytes += one.size - valid.end;
  return {};
}

}  // namespace

result<std::uint64_t> scan_headers(recovery_state& state, segment& one, rt::file& file) {
  MOLDAU_TRY_ASSIGN(const walked_range taken, walk_headers(state, one, file, 0, no_end, apply_batch));
  return taken.end;
}

result<std::uint64_t> scan_closed_segment(recovery_state& state, segment& one, rt::file& file) {
  MOLDAU_TRY(read_aborted(state, one));
  MOLDAU_TRY(load_indexes(state, one, no_end));
  MOLDAU_TRY_ASSIGN(const walked_range taken,
                    walk_headers(state, one, file, one.indexes->offsets.back().position, no_end, index_batch));
  return taken.end;
}

result<void> recover_segment(recovery_state& state, std::size_t index, offset known) {
  segment& one = *state.out.segments[index];
  MOLDAU_TRY_ASSIGN(const auto file, state.open_log(one));
  MOLDAU_TRY_ASSIGN(const std::uint64_t start, find_first_unchecked(state, one, *file, known));
  if (!state.options.rewrite) {
    // The previous process may have written or cut it in the page cache only, or been killed after a failed sync.
    MOLDAU_TRY(state.bulk != nullptr ? state.bulk->adopt(*file, one.path(names::log)) : file->sync_data());
    if (start < one.size) evict_tail(*file, start, one.size);
  }
  MOLDAU_TRY_ASSIGN(const valid_part valid, check_batches(state, index, *file, start));
  MOLDAU_ASSERT(start <= valid.end && valid.end <= one.size);
  state.out.recovered_bytes += valid.end - start;
  if (valid.end < one.size) MOLDAU_TRY(cut_tail(state, index, *file, valid));
  if (state.options.rewrite || valid.end < one.size || valid.has_written) MOLDAU_TRY(file->sync_data());
  one.size = one.written = one.synced = valid.end;
  return {};
}

}  // namespace moldau::storage::recovery
