#include "server/tiering/segment_scan.hpp"

#include <algorithm>

#include "core/bytes/crc32c.hpp"
#include "core/object_store/store.hpp"
#include "server/tiering/object_keys.hpp"

namespace moldau::tiering {

segment_scan::segment_scan(const storage::finished_segment& source, offset from, std::uint32_t index_interval_bytes)
    : source_(source),
      from_(std::max(from, source.base)),
      index_interval_bytes_(index_interval_bytes),
      walk_(*source.file, 0, source.size_bytes),
      next_(source.base) {}

result<bool> segment_scan::step() {
  const std::uint64_t until = std::min(walk_.next_position() + object_store::part_bytes, source_.size_bytes);
  while (walk_.next_position() < until) {
    MOLDAU_TRY_ASSIGN(const auto batch, walk_.next());
    if (!batch) return fail(errc::corrupt_message, "a batch reaches past the end of its segment");
    if (!batch->is_crc_ok()) return fail(errc::corrupt_message, "a batch's checksum is wrong");
    if (batch->base_offset() < next_ || batch->next_offset() > source_.end) {
      return fail(errc::corrupt_message, "a batch's offset is wrong");
    }
    next_ = batch->next_offset();
    if (next_ > from_) add(*batch);
  }
  return until < source_.size_bytes;
}

void segment_scan::add(const wire::batch_view& batch) {
  if (!indexed_) {
    // The log may start inside a batch.
    indexed_.emplace("", std::min(from_, batch.base_offset()));
    indexed_->indexes = std::make_unique<storage::active_indexes>(indexed_->base);
  }
  indexed_->on_batch(indexed_->size, batch.size_bytes(), batch.last_offset(), batch.max_timestamp_ms(),
                     index_interval_bytes_);
  if (manifest_.chunks.empty() || manifest_.chunks.back().size_bytes >= chunk_bytes) {
    manifest_.chunks.push_back({.position = static_cast<std::uint32_t>(indexed_->size)});
  }
  chunk& last = manifest_.chunks.back();
  last.size_bytes += static_cast<std::uint32_t>(batch.size_bytes());
  last.end = batch.next_offset();
  last.max_timestamp_ms = std::max(last.max_timestamp_ms, batch.max_timestamp_ms());
  last.crc = bytes::crc32c(batch.bytes(), last.crc);
  indexed_->size += batch.size_bytes();
}

segment_scan::outcome segment_scan::finish() {
  outcome out;
  metadata::remote_segment& segment = out.segment;
  segment.base = indexed_ ? indexed_->base : from_;
  segment.end = source_.end;
  const auto add_file = [&](offset at, std::string_view suffix, bytes_view content) {
    out.files.emplace_back(storage::segment_file_name(at, suffix), shared_bytes::copy_of(content));
  };
  if (indexed_) {
    const storage::time_position largest = indexed_->largest_time.value_or(storage::time_position{});
    indexed_->indexes->times.maybe_append(largest);
    segment.size_bytes = static_cast<std::uint32_t>(indexed_->size);
    segment.max_timestamp_ms = largest.timestamp_ms;
    add_file(segment.base, storage::names::offset_index, indexed_->indexes->offsets.encode());
    add_file(segment.base, storage::names::time_index, indexed_->indexes->times.encode());
  }
  segment.newest_ms =
      segment.max_timestamp_ms >= source_.timestamp_min_ms ? segment.max_timestamp_ms : source_.modified_ms;
  for (const storage::aborted_entry& one : source_.aborted) {
    if (one.last_offset < from_) continue;
    manifest_.aborted.push_back(one);
    segment.aborted_from = std::min(segment.aborted_from, one.first_offset);
  }
  if (!manifest_.aborted.empty()) {
    add_file(segment.base, storage::names::txn_index, storage::encode_txn_index(manifest_.aborted));
  }
  add_file(segment.end, storage::names::snapshot, source_.producers);
  manifest_.producers_bytes = static_cast<std::uint32_t>(source_.producers.size());
  manifest_.producers_crc = bytes::crc32c(source_.producers);
  const shared_bytes encoded = manifest_.encode();
  segment.manifest_bytes = static_cast<std::uint32_t>(encoded.size());
  segment.manifest_crc = bytes::crc32c(encoded);
  out.files.emplace_back(manifest_name, encoded);
  out.position = source_.size_bytes - segment.size_bytes;
  out.chunks = std::move(manifest_.chunks);
  return out;
}

}  // namespace moldau::tiering
