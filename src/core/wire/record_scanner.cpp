#include "core/wire/record_scanner.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <string_view>
#include <utility>

#include "core/base/assert.hpp"
#include "core/wire/record_varint.hpp"

namespace moldau::wire {
namespace {

constexpr std::size_t scan_window_bytes = std::size_t{64} << 10U;

template <typename Number>
constexpr std::size_t varint_bytes_max = sizeof(Number) / 4 * 5;

std::unexpected<error> scan_error(std::string_view why) {
  return fail(errc::corrupt_message, fmt::format("a record is malformed: {}", why));
}

}  // namespace

result<record_scanner> record_scanner::open(batch_view batch, codec_context& context, record_limits limits) {
  record_scanner out;
  if (batch.is_legacy()) {
    MOLDAU_TRY_ASSIGN(out.legacy_, record_reader::open(batch, context, limits));
    return out;
  }
  out.header_ = batch.header();
  out.limits_ = limits;
  out.records_left_ = out.header_.record_count;
  if (batch.compression() == codec::none) {
    out.rest_ = batch.payload();
  } else {
    MOLDAU_TRY_ASSIGN(out.source_, decompressor::open(batch.compression(), batch.payload(), context));
  }
  return out;
}

result<void> record_scanner::fill(std::size_t count) {
  while (rest_.size() < count && source_) {
    const std::size_t kept = rest_.size();
    if (kept == window_.size()) {
      // A key may claim any size, so the window at most doubles the bytes that have really come out.
      shared_bytes larger = shared_bytes::allocate(std::max(scan_window_bytes, std::min(2 * kept, count)));
      if (kept > 0) std::memcpy(larger.writable().data(), rest_.data(), kept);
      window_ = std::move(larger);
    } else if (kept > 0) {
      std::memmove(window_.writable().data(), rest_.data(), kept);
    }
    const mutable_bytes room = window_.writable().subspan(kept);
    MOLDAU_TRY_ASSIGN(const std::size_t got, source_->read(room));
    if (got < room.size()) source_.reset();
    rest_ = window_.view().first(kept + got);
    decompressed_bytes_ += got;
    if (decompressed_bytes_ > limits_.batch_bytes_max) {
      return fail(
          errc::message_too_large,
          fmt::format("a compressed batch holds more than {} bytes, which is the limit here", limits_.batch_bytes_max));
    }
  }
  return {};
}

result<void> record_scanner::pass_bytes(std::size_t count, const sink* to) {
  if (count > record_bytes_left_) return scan_error("its fields run past its end");
  record_bytes_left_ -= count;
  while (count > 0) {
    if (rest_.empty()) MOLDAU_TRY(fill(1));
    if (rest_.empty()) return scan_error("it is cut short");
    const std::size_t step = std::min(count, rest_.size());
    if (to != nullptr) MOLDAU_TRY((*to)(rest_.first(step)));
    rest_ = rest_.subspan(step);
    count -= step;
  }
  return {};
}

template <typename Number>
result<Number> record_scanner::pass_varint(const sink* to) {
  const std::size_t size_max = std::min(varint_bytes_max<Number>, record_bytes_left_);
  if (rest_.size() < size_max) MOLDAU_TRY(fill(size_max));
  Number out = 0;
  const std::byte* const end = record_varint::read(rest_.data(), rest_.data() + std::min(size_max, rest_.size()), out);
  if (end == nullptr) return scan_error(rest_.size() < size_max ? "it is cut short" : "its fields run past its end");
  const auto size = static_cast<std::size_t>(end - rest_.data());
  if (to != nullptr) MOLDAU_TRY((*to)(rest_.first(size)));
  rest_ = rest_.subspan(size);
  record_bytes_left_ -= size;
  return out;
}

result<bool> record_scanner::next(record_head& out) {
  if (legacy_) return next_legacy(out);
  if (unread_value_bytes_) MOLDAU_TRY(pass_tail(nullptr));
  if (records_left_ < 0) return scan_error("the batch's record count is negative");
  if (records_left_ == 0) {
    MOLDAU_TRY(fill(1));
    if (!rest_.empty()) return scan_error("there are more bytes than the batch's records take");
    return false;
  }
  --records_left_;
  record_bytes_left_ = varint_bytes_max<std::int32_t>;
  MOLDAU_TRY_ASSIGN(const std::int32_t size, pass_varint<std::int32_t>(nullptr));
  if (size < 0) return scan_error("its size is negative");
  record_bytes_left_ = static_cast<std::size_t>(size);
  if (header_.attributes.compression() != codec::none && record_bytes_left_ > limits_.record_bytes_max) {
    return fail(errc::message_too_large, fmt::format("a compressed batch holds a record of {} bytes, the limit is {}",
                                                     size, limits_.record_bytes_max));
  }
  MOLDAU_TRY(read_head(out));
  return true;
}

result<void> record_scanner::read_head(record_head& out) {
  constexpr std::size_t attributes_bytes = 1;
  MOLDAU_TRY(pass_bytes(attributes_bytes, nullptr));
  MOLDAU_TRY_ASSIGN(const std::int64_t timestamp_delta, pass_varint<std::int64_t>(nullptr));
  MOLDAU_TRY_ASSIGN(const std::int32_t offset_delta, pass_varint<std::int32_t>(nullptr));
  MOLDAU_TRY_ASSIGN(const std::int32_t key_size, pass_varint<std::int32_t>(nullptr));
  const auto key_bytes = static_cast<std::size_t>(std::max(key_size, 0));
  if (key_bytes > record_bytes_left_) return scan_error("its fields run past its end");
  // With the value's length, so that reading it doesn't move the key.
  MOLDAU_TRY(fill(std::min(key_bytes + varint_bytes_max<std::int32_t>, record_bytes_left_)));
  if (rest_.size() < key_bytes) return scan_error("it is cut short");
  out.key = key_size < 0 ? std::nullopt : std::optional(rest_.first(key_bytes));
  MOLDAU_TRY(pass_bytes(key_bytes, nullptr));
  MOLDAU_TRY_ASSIGN(out.value_bytes, pass_varint<std::int32_t>(nullptr));
  out.tail_bytes = record_bytes_left_;
  out.offset = offset(wrapping_add(header_.base_offset.value(), offset_delta));
  out.timestamp_ms = header_.attributes.timestamp_type() == timestamp_type::log_append_time
                         ? header_.max_timestamp_ms
                         : wrapping_add(header_.base_timestamp_ms, timestamp_delta);
  unread_value_bytes_ = static_cast<std::size_t>(std::max(out.value_bytes, 0));
  return {};
}

result<void> record_scanner::pass_tail(const sink* to) {
  MOLDAU_ASSERT(unread_value_bytes_.has_value());
  MOLDAU_TRY(pass_bytes(*std::exchange(unread_value_bytes_, std::nullopt), to));
  MOLDAU_TRY_ASSIGN(const std::int32_t header_count, pass_varint<std::int32_t>(to));
  if (header_count < 0) return scan_error("its header count is wrong");
  for (std::int32_t i = 0; i < header_count; ++i) {
    MOLDAU_TRY_ASSIGN(const std::int32_t key_size, pass_varint<std::int32_t>(to));
    if (key_size < 0) return scan_error("its headers are wrong");
    MOLDAU_TRY(pass_bytes(static_cast<std::size_t>(key_size), to));
    MOLDAU_TRY_ASSIGN(const std::int32_t value_size, pass_varint<std::int32_t>(to));
    MOLDAU_TRY(pass_bytes(static_cast<std::size_t>(std::max(value_size, 0)), to));
  }
  if (record_bytes_left_ != 0) return scan_error("its size is wrong");
  return {};
}

result<void> record_scanner::copy_tail(const sink& to) {
  if (!legacy_) return pass_tail(&to);
  constexpr std::array no_headers{std::byte{0}};
  MOLDAU_TRY(to(legacy_value_));
  return to(no_headers);
}

result<bool> record_scanner::next_legacy(record_head& out) {
  record_view record;
  MOLDAU_TRY_ASSIGN(const bool more, legacy_->next(record));
  if (!more) return false;
  legacy_value_ = record.value.value_or(bytes_view());
  out = {.offset = record.offset,
         .timestamp_ms = record.timestamp_ms,
         .key = record.key,
         .value_bytes = record.value ? static_cast<std::int32_t>(record.value->size()) : -1,
         .tail_bytes = legacy_value_.size() + 1};
  return true;
}

}  // namespace moldau::wire
