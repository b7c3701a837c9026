#include "admin/copy/log/batches.hpp"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <set>

#include "core/bytes/endian.hpp"
#include "core/wire/record_reader.hpp"

namespace moldau::copy {

batch_mark mark_of(const wire::batch_view& batch) {
  return {.base = batch.base_offset(), .end = batch.next_offset(), .crc = batch.crc()};
}

bool is_placeholder(const wire::batch_view& batch) {
  return !batch.has_producer_id() && (batch.is_control() || batch.record_count() == 0);
}

bool has_lost_records(const wire::batch_view& batch) {
  return is_placeholder(batch) || (!batch.is_legacy() && batch.record_count() <= batch.last_offset_delta());
}

result<void> for_each_record(bytes_view batches, wire::codec_context& codecs,
                             const std::function<void(const record_view&)>& visit) {
  for (wire::batch_iterator walk(batches);;) {
    MOLDAU_TRY_ASSIGN(const auto batch, walk.next());
    if (!batch) return {};
    MOLDAU_TRY_ASSIGN(wire::record_reader reader, wire::record_reader::open(*batch, codecs));
    for (record_view record;;) {
      MOLDAU_TRY_ASSIGN(const bool has_record, reader.next(record));
      if (!has_record) break;
      visit(record);
    }
  }
}

leader_epoch source_epoch_of(const wire::batch_view& batch) {
  const std::int32_t sequence = batch.base_sequence();
  return batch.has_producer_id() || sequence >= 0 ? no_leader_epoch : leader_epoch(~sequence - 1);
}

result<void> take_committed(const fetched_batches& from, read_position& at, offset end, std::vector<std::byte>& into,
                            source_epochs epochs) {
  auto next_aborted = from.aborted.begin();
  std::set<producer_id> aborting;
  wire::batch_iterator walk(from.bytes);
  while (at.next < end) {
    MOLDAU_TRY_ASSIGN(const auto batch, walk.next());
    if (!batch) break;
    if (!batch->is_crc_ok()) {
      return fail(errc::corrupt_message,
                  fmt::format("the checksum of the batch at offset {} is wrong", batch->base_offset().value()));
    }
    at.has_gap = at.has_gap || batch->base_offset() > at.next || has_lost_records(*batch);
    if (batch->base_offset() >= end) {
      at.next = end;
      break;
    }
    for (; next_aborted != from.aborted.end() && next_aborted->first <= batch->last_offset(); ++next_aborted) {
      aborting.insert(next_aborted->second);
    }
    const bool is_aborted = batch->is_transactional() && aborting.contains(batch->producer_id());
    if (batch->is_control()) aborting.erase(batch->producer_id());
    if (batch->next_offset() <= at.next) continue;
    at.next = batch->next_offset();
    at.last_epoch = batch->leader_epoch();
    at.last_batch = mark_of(*batch);
    if (is_aborted || batch->is_control() || batch->record_count() == 0) continue;
    into.insert(into.end(), batch->bytes().begin(), batch->bytes().end());
    const bool keeps_epoch = epochs == source_epochs::kept && !batch->is_legacy();
    if (batch->has_producer_id() || keeps_epoch) {
      wire::set_producer(std::span(into).last(batch->size_bytes()), no_producer_id, no_producer_epoch,
                         keeps_epoch ? sequence_of_epoch(batch->leader_epoch()) : wire::no_sequence, false);
    }
  }
  return {};
}

void clear_delete_horizons(mutable_bytes batches) {
  for (auto batch = wire::first_batch(batches); batch; batch = wire::first_batch(batches)) {
    const mutable_bytes one = batches.first(batch->size_bytes());
    batches = batches.subspan(one.size());
    if (!batch->delete_horizon_ms()) continue;
    // The horizon stays the base of the records' timestamps.
    const auto bits = static_cast<std::int16_t>(batch->attributes().bits & ~wire::batch_attributes::delete_horizon);
    bytes::store_be(one.data() + wire::batch_layout::attributes, bits);
    wire::update_crc(one);
  }
}

shared_bytes empty_batch_at(offset at) {
  shared_bytes out = shared_bytes::allocate(wire::batch_layout::header_size);
  wire::batch_header{.base_offset = at, .last_offset_delta = 0}.encode(out.writable().data());
  wire::update_crc(out.writable());
  return out;
}

shared_bytes make_placeholder(const wire::batch_view& dropped) {
  shared_bytes out = shared_bytes::allocate(wire::batch_layout::header_size);
  wire::batch_header{.base_offset = dropped.base_offset(),
                     .last_offset_delta = dropped.last_offset_delta(),
                     .max_timestamp_ms = dropped.max_timestamp_ms(),
                     .base_sequence = sequence_of_epoch(dropped.leader_epoch())}
      .encode(out.writable().data());
  wire::update_crc(out.writable());
  return out;
}

bool is_position_key(bytes_view key) {
  auto parsed = nlohmann::json::parse(as_text(key), nullptr, false);
  // Workers before Kafka 2.0 could wrap it.
  const nlohmann::json& pair = parsed.contains("payload") ? parsed["payload"] : parsed;
  return pair.is_array() && pair.size() == 2 && pair[0].is_string() && (pair[1].is_object() || pair[1].is_null());
}

}  // namespace moldau::copy
