#include <fmt/format.h>

#include <limits>

#include "core/base/assert.hpp"
#include "core/wire/record_batch.hpp"
#include "server/storage/log.hpp"
#include "server/storage/segment.hpp"

namespace moldau::storage {

namespace {
/// Leaves room for a segment's offsets, so that no sum overflows.
constexpr offset largest_base_offset{std::numeric_limits<std::int64_t>::max() - (std::int64_t{1} << 32U)};
}  // namespace

result<append_info> log::append_as_leader(shared_bytes batch, leader_epoch epoch, append_origin origin) {
  MOLDAU_TRY(usable());
  MOLDAU_TRY_ASSIGN(const wire::batch_view view, wire::first_batch(batch));
  if (view.size_bytes() != batch.size() || view.is_legacy() || view.last_offset_delta() < 0) {
    return fail(errc::invalid_record, "what is appended must be one record batch of magic 2");
  }
  if (batch.size() > options_.segment_bytes && origin == append_origin::client) {
    return fail(errc::record_list_too_large, fmt::format("a batch of {} bytes is larger than segment.bytes, {}",
                                                         batch.size(), options_.segment_bytes));
  }
  if (log_end_ > largest_base_offset) return fail(errc::invalid_record, "the log has run out of offsets");
  const bool checked = view.has_producer_id() && origin != append_origin::raft;
  if (checked) {
    if (const auto* known = origin == append_origin::client ? producers_.duplicate_of(view) : nullptr) {
      return append_info{.first_offset = known->first_offset(),
                         .last_offset = known->last_offset,
                         .max_timestamp_ms = known->timestamp_ms,
                         .log_append_time_ms = options_.log_append_time ? known->timestamp_ms : -1,
                         .duplicate = true};
    }
    MOLDAU_TRY(producers_.check(view, log_end_, origin));
  }

  append_info info{.first_offset = log_end_, .last_offset = log_end_ + view.last_offset_delta()};
  wire::set_base_offset(batch.writable(), info.first_offset);
  wire::set_leader_epoch(batch.writable(), epoch);
  if (options_.log_append_time) {
    info.log_append_time_ms = world_.wall_ms();
    wire::set_max_timestamp(batch.writable(), timestamp_type::log_append_time, info.log_append_time_ms);
  }
  info.max_timestamp_ms = view.max_timestamp_ms();

  roll_if_due(batch.size(), log_end_, info.last_offset, info.max_timestamp_ms);
  if (epochs_.assign(epoch, info.first_offset)) writer_.note_changed_epochs();
  MOLDAU_ASSERT(epoch < leader_epoch(0) || epochs_.epoch_for(info.first_offset) == epoch);
  if (checked) {
    take_marker(producers_.update(view));
  } else {
    producers_.set_map_end(info.last_offset + 1);
  }
  segments_.active().is_fetched = false;
  enqueue(std::move(batch), info.first_offset, info.last_offset, info.max_timestamp_ms);
  return info;
}

result<append_info> log::append_as_follower(shared_bytes batches, leader_epoch newest) {
  MOLDAU_TRY(usable());
  // All is checked before anything is taken, so that a bad fetch response changes nothing.
  offset next = log_end_;
  {
    wire::batch_iterator walk(batches);
    while (true) {
      MOLDAU_TRY_ASSIGN(const auto batch, walk.next());
      if (!batch || batch->leader_epoch() > newest) break;
      if (!batch->is_crc_ok()) return fail(errc::corrupt_message, "a fetched batch's checksum is wrong");
      if (batch->last_offset_delta() < 0) return fail(errc::corrupt_message, "a fetched batch's offsets descend");
      if (batch->base_offset() > largest_base_offset) {
        return fail(errc::corrupt_message, "a fetched batch's offset is too large");
      }
      if (batch->base_offset() < next) {
        return fail(errc::offset_out_of_range,
                    fmt::format("a fetched batch begins at offset {}, but the log of {} ends at {}",
                                batch->base_offset().value(), directory_, next.value()));
      }
      next = batch->next_offset();
    }
  }
  append_info info{.first_offset = no_offset, .last_offset = log_end_ - 1};
  wire::batch_iterator walk(batches);
  while (true) {
    MOLDAU_TRY_ASSIGN(const auto batch, walk.next());
    if (!batch || batch->leader_epoch() > newest) break;
    if (info.first_offset == no_offset) info.first_offset = batch->base_offset();
    info.last_offset = batch->last_offset();
    info.max_timestamp_ms = std::max(info.max_timestamp_ms, batch->max_timestamp_ms());
    roll_if_due(batch->size_bytes(), batch->base_offset(), batch->last_offset(), batch->max_timestamp_ms());
    const auto latest = epochs_.latest();
    if (batch->leader_epoch() >= leader_epoch(0) && (!latest || batch->leader_epoch() != *latest) &&
        epochs_.assign(batch->leader_epoch(), batch->base_offset())) {
      writer_.note_changed_epochs();
    }
    take_marker(producers_.update(*batch));
    segments_.active().is_fetched = true;
    enqueue(batches.slice(batch->bytes()), batch->base_offset(), batch->last_offset(), batch->max_timestamp_ms());
  }
  if (!set_aside_.empty()) remove_passed_set_aside();
  return info;
}

void log::roll_if_due(std::size_t size_bytes, offset base, offset last, std::int64_t max_timestamp_ms) {
  if (!segments_.must_roll(size_bytes, last, max_timestamp_ms)) return;
  if (storage_.admit_segment) {
    segments_.active().inode_permit = storage_.admit_segment(directory_);
    if (segments_.active().inode_permit == nullptr && segments_.can_take(size_bytes, last)) return;
  }
  start_segment(base);
}

void log::start_segment(offset base) {
  MOLDAU_ASSERT(base >= log_end_);
  producers_.set_map_end(base);
  segments_.roll(base, producers_.encode_snapshot());
  writer_.enqueue_creation(segments_.share_active());
  if (!std::exchange(finishing_, true)) background_.spawn(finish_rolled());
}

void log::take_marker(const std::optional<completed_transaction>& done) {
  if (!done || !done->aborted) return;
  segments_.active().aborted.push_back({.producer_id = done->producer_id,
                                        .first_offset = done->first_offset,
                                        .last_offset = done->last_offset,
                                        .last_stable_offset = producers_.last_stable_offset_after(*done)});
}

void log::enqueue(shared_bytes bytes, offset base, offset last, std::int64_t max_timestamp_ms) {
  segment& in = segments_.active();
  MOLDAU_ASSERT(base >= log_end_ && last >= base);
  MOLDAU_ASSERT(base >= in.base && last - in.base <= std::numeric_limits<std::int32_t>::max());
  MOLDAU_ASSERT(producers_.map_end() == last + 1);
  const std::uint64_t position = in.size;
  const std::uint64_t size = bytes.size();
  in.on_batch(position, size, last, max_timestamp_ms, options_.index_interval_bytes);
  in.size += size;
  in.modified_ms = world_.wall_ms();
  log_end_ = last + 1;
  if (in.is_fetched && !in.has_readers) {
    tail_.clear();
  } else {
    // A fetched batch is copied, or it would pin the whole response.
    shared_bytes cached = in.is_fetched ? shared_bytes::copy_of(bytes) : bytes;
    tail_.push({.base = base, .last = last, .position = position, .segment_base = in.base, .bytes = std::move(cached)});
  }
  writer_.enqueue({.to = segments_.share_active(), .position = position, .bytes = std::move(bytes)}, log_end_);
}

}  // namespace moldau::storage
