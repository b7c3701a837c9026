#include "admin/copy/log/last_batch.hpp"

#include "admin/copy/log/batches.hpp"
#include "core/bytes/crc32c.hpp"
#include "core/wire/record_reader.hpp"

namespace moldau::copy {

fingerprint fingerprint::of_source(const wire::batch_view& batch) {
  // A cleared horizon stays behind as the base timestamp.
  const bool is_rewritten = batch.is_legacy() ? batch.compression() != wire::codec::none
                                              : has_lost_records(batch) || batch.delete_horizon_ms() ||
                                                    batch.base_timestamp_ms() > batch.max_timestamp_ms();
  return {.base = batch.base_offset(),
          .end = batch.next_offset(),
          .epoch = batch.leader_epoch(),
          .max_timestamp_ms = batch.max_timestamp_ms(),
          .crc = batch.is_legacy() ? batch.crc() : bytes::crc32c(batch.payload()),
          .has_records = !batch.is_control() && batch.record_count() != 0,
          .is_marker = batch.is_control() && !is_placeholder(batch),
          .is_whole = !is_rewritten};
}

fingerprint fingerprint::of_copy(const wire::batch_view& batch) {
  fingerprint out = of_source(batch);
  out.epoch = source_epoch_of(batch);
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

history compare_batches(const batch_mark& copy, leader_epoch epoch, const wire::batch_view& source) {
  if (source.base_offset() >= copy.end) return history::unknown;
  if (source.base_offset() != copy.base || source.next_offset() != copy.end || source.leader_epoch() != epoch)
    return history::different;
  if (source.crc() == copy.crc) return history::same;
  return has_lost_records(source) || source.delete_horizon_ms() ? history::unknown : history::different;
}

result<history> compare_batches(const source_evidence& copy, const wire::batch_view& source) {
  if (source.base_offset() > copy.at || source.last_offset() < copy.at) return history::unknown;
  if (source.is_control()) return history::different;
  wire::codec_context codecs;
  MOLDAU_TRY_ASSIGN(auto reader, wire::record_reader::open(
                                     source, codecs, {.record_bytes_max = wire::record_limits().batch_bytes_max}));
  for (record_view record;;) {
    MOLDAU_TRY_ASSIGN(const bool has_record, reader.next(record));
    if (!has_record) return history::unknown;
    if (record.offset == copy.at) return record.timestamp_ms == copy.timestamp_ms ? history::same : history::different;
  }
}

history compare_tails(const log_tail& copy, const log_tail& original) {
  if (copy.end != original.end || !copy.last || !original.last) return history::unknown;
  fingerprint last = *original.last;
  last.epoch = no_leader_epoch;
  return compare_batches(*copy.last, last);
}

}  // namespace moldau::copy
