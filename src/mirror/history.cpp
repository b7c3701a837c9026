#include "mirror/history.hpp"

#include <fmt/format.h>

#include "backup/batches.hpp"
#include "bytes/crc32c.hpp"

namespace moldau::mirror {

fingerprint fingerprint::of_source(const wire::batch_view& batch) {
  const bool is_rewritten = batch.is_legacy() ? batch.compression() != wire::codec::none
                                              : backup::has_lost_records(batch) || batch.delete_horizon_ms();
  return {.base = batch.base_offset(),
          .end = batch.next_offset(),
          .epoch = batch.leader_epoch(),
          .max_timestamp_ms = batch.max_timestamp_ms(),
          .crc = batch.is_legacy() ? batch.crc() : bytes::crc32c(batch.payload()),
          .has_records = !batch.is_control() && batch.record_count() != 0,
          .is_marker = batch.is_control() && !backup::is_placeholder(batch),
          .is_whole = !is_rewritten};
}

fingerprint fingerprint::of_copy(const wire::batch_view& batch) {
  fingerprint out = of_source(batch);
  out.epoch = backup::source_epoch_of(batch);
  return out;
}

history compare_batches(const fingerprint& copy, const fingerprint& source) {
  const bool has_epochs = copy.epoch != no_leader_epoch && source.epoch != no_leader_epoch;
  if (source.base >= copy.end) return has_epochs && source.epoch < copy.epoch ? history::different : history::unknown;
  // Compaction keeps a batch's range.
  if (source.base != copy.base || source.end != copy.end) return history::different;
  const bool has_same_time = copy.max_timestamp_ms == source.max_timestamp_ms;
  if (copy.has_records && source.has_records) {
    if (has_same_time && copy.crc == source.crc) return history::same;
    if (copy.is_whole && source.is_whole) return history::different;
  }
  if (source.is_marker || copy.is_marker) {
    return has_same_time && !copy.has_records && !source.has_records ? history::same : history::different;
  }
  if (has_epochs && source.epoch != copy.epoch) return history::different;
  // The placeholder of an aborted batch has only its range and its time.
  return !copy.has_records && has_same_time && copy.max_timestamp_ms >= 0 ? history::same : history::unknown;
}

std::string describe_changed_history(std::string_view evidence) {
  return fmt::format("the source's history has changed, as after an unclean election or a restore: {}", evidence);
}

shared_bytes make_placeholder(const wire::batch_view& dropped) {
  shared_bytes out = shared_bytes::allocate(wire::batch_layout::header_size);
  wire::batch_header{.base_offset = dropped.base_offset(),
                     .last_offset_delta = dropped.last_offset_delta(),
                     .max_timestamp_ms = dropped.max_timestamp_ms(),
                     .base_sequence = backup::sequence_of_epoch(dropped.leader_epoch())}
      .encode(out.writable().data());
  wire::update_crc(out.writable());
  return out;
}

}  // namespace moldau::mirror
