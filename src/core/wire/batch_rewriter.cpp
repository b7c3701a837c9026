#include "core/wire/batch_rewriter.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "core/base/assert.hpp"
#include "core/bytes/crc32c.hpp"
#include "core/wire/record_varint.hpp"

namespace moldau::wire {
namespace {

/// A multiple of the block sizes of LZ4 and Snappy.
constexpr std::size_t rewrite_piece_bytes = std::size_t{256} << 10U;
constexpr std::size_t encoded_bytes_max = std::numeric_limits<std::int32_t>::max();

/// A record's numbers, as they are encoded in a batch with a given header.
struct record_fields {
  record_fields(const batch_header& in, const record_head& record)
      : timestamp_delta(wrapping_sub(record.timestamp_ms, in.base_timestamp_ms)),
        offset_delta(static_cast<std::int32_t>(record.offset - in.base_offset)),
        key_size(record.key ? static_cast<std::int32_t>(record.key->size()) : -1),
        value_size(std::max(record.value_bytes, -1)),
        body_bytes(1 + record_varint::size(timestamp_delta) + record_varint::size(offset_delta) +
                   record_varint::size(key_size) + record.key.value_or(bytes_view()).size() +
                   record_varint::size(value_size) + record.tail_bytes) {}

  std::int64_t timestamp_delta;
  std::int32_t offset_delta;
  std::int32_t key_size;
  std::int32_t value_size;
  std::size_t body_bytes;
};

batch_attributes rewritten_attributes(batch_view original, bool has_delete_horizon) {
  int bits = static_cast<int>(original.compression());
  if (original.timestamp_type() == timestamp_type::log_append_time) bits |= batch_attributes::log_append_time;
  if (original.is_transactional()) bits |= batch_attributes::transactional;
  if (original.is_control()) bits |= batch_attributes::control;
  if (has_delete_horizon) bits |= batch_attributes::delete_horizon;
  return {static_cast<std::int16_t>(bits)};
}

}  // namespace

rewrite_plan::rewrite_plan(batch_view original, std::optional<std::int64_t> delete_horizon_ms)
    : header_{.base_offset = original.base_offset(),
              .leader_epoch = original.leader_epoch(),
              .attributes = rewritten_attributes(original, delete_horizon_ms.has_value()),
              .base_timestamp_ms = delete_horizon_ms.value_or(no_timestamp),
              .producer_id = original.producer_id(),
              .producer_epoch = original.producer_epoch(),
              .base_sequence = original.base_sequence()},
      last_offset_(original.last_offset()),
      is_legacy_(original.is_legacy()) {
  if (original.timestamp_type() == timestamp_type::log_append_time) {
    header_.max_timestamp_ms = original.max_timestamp_ms();
  }
}

result<void> rewrite_plan::add(const record_head& kept) {
  if (header_.record_count == 0) {
    if (is_legacy_) header_.base_offset = kept.offset;
    if (!header_.attributes.has_delete_horizon()) header_.base_timestamp_ms = kept.timestamp_ms;
    next_offset_ = std::max(header_.base_offset, offset(0));
  }
  constexpr std::int64_t delta_max = std::numeric_limits<std::int32_t>::max();
  if (kept.offset < next_offset_ || kept.offset > last_offset_ || last_offset_ - header_.base_offset > delta_max) {
    return fail(errc::invalid_argument,
                fmt::format("offset {} can't follow in a batch that goes from {} to {}", kept.offset.value(),
                            header_.base_offset.value(), last_offset_.value()));
  }
  const std::size_t body_bytes = record_fields(header_, kept).body_bytes;
  if (body_bytes > encoded_bytes_max) return fail(errc::message_too_large, "a record can't take more than 2 GiB");
  records_bytes_ += record_varint::size(static_cast<std::int32_t>(body_bytes)) + body_bytes;
  next_offset_ = offset(wrapping_add(kept.offset.value(), 1));
  header_.last_offset_delta = static_cast<std::int32_t>(last_offset_ - header_.base_offset);
  if (header_.attributes.timestamp_type() != timestamp_type::log_append_time) {
    header_.max_timestamp_ms = std::max(header_.max_timestamp_ms, kept.timestamp_ms);
  }
  ++header_.record_count;
  return {};
}

batch_rewriter::batch_rewriter(const rewrite_plan& plan, codec_context& context, sink to)
    : header_(plan.header()),
      compressor_(header_.attributes.compression(), plan.records_bytes(), context),
      to_(std::move(to)),
      input_bytes_left_(plan.records_bytes()),
      output_(batch_layout::header_size) {
  MOLDAU_ASSERT(header_.record_count > 0);
  input_.reserve(std::min(input_bytes_left_, rewrite_piece_bytes));
  header_.encode(output_.data());
  header_.crc = bytes::crc32c(bytes_view(output_).subspan(batch_layout::attributes));
}

result<void> batch_rewriter::append(const record_head& kept, record_scanner& from) {
  const record_fields fields(header_, kept);
  std::array<std::byte, 32> numbers{};
  std::byte* end = record_varint::write(numbers.data(), static_cast<std::int32_t>(fields.body_bytes));
  *end++ = std::byte{0};
  end = record_varint::write(end, fields.timestamp_delta);
  end = record_varint::write(end, fields.offset_delta);
  end = record_varint::write(end, fields.key_size);
  MOLDAU_TRY(add_bytes(bytes_view(numbers.data(), end)));
  MOLDAU_TRY(add_bytes(kept.key.value_or(bytes_view())));
  MOLDAU_TRY(add_bytes(bytes_view(numbers.data(), record_varint::write(numbers.data(), fields.value_size))));
  return from.copy_tail([this](bytes_view piece) { return add_bytes(piece); });
}

result<void> batch_rewriter::add_bytes(bytes_view bytes) {
  MOLDAU_ASSERT(bytes.size() <= input_bytes_left_);
  input_bytes_left_ -= bytes.size();
  while (!bytes.empty()) {
    if (input_.size() == rewrite_piece_bytes) {
      MOLDAU_TRY(compress_input());
      MOLDAU_TRY(store_output());
    }
    const bytes_view step = bytes.first(std::min(bytes.size(), rewrite_piece_bytes - input_.size()));
    input_.insert(input_.end(), step.begin(), step.end());
    bytes = bytes.subspan(step.size());
  }
  return {};
}

result<void> batch_rewriter::compress_input() {
  const std::size_t start = output_.size();
  MOLDAU_TRY(compressor_.write(input_, output_));
  input_.clear();
  if (stored_bytes_ + output_.size() > encoded_bytes_max) {
    return fail(errc::message_too_large, "a batch can't take more than 2 GiB");
  }
  header_.crc = bytes::crc32c(bytes_view(output_).subspan(start), header_.crc);
  return {};
}

result<void> batch_rewriter::store_output() {
  if (output_.empty()) return {};
  MOLDAU_TRY(to_(stored_bytes_, output_));
  stored_bytes_ += output_.size();
  output_.clear();
  return {};
}

result<batch_header> batch_rewriter::finish() {
  MOLDAU_ASSERT(input_bytes_left_ == 0);
  MOLDAU_TRY(compress_input());
  header_.length = static_cast<std::int32_t>(stored_bytes_ + output_.size() - batch_layout::log_overhead);
  if (stored_bytes_ > 0) {
    MOLDAU_TRY(store_output());
    output_.resize(batch_layout::header_size);
  }
  header_.encode(output_.data());
  MOLDAU_TRY(to_(0, output_));
  return header_;
}

}  // namespace moldau::wire
