#include "server/storage/batch_walk.hpp"

#include <algorithm>
#include <array>
#include <cstring>

#include "core/bytes/endian.hpp"

namespace moldau::storage {

batch_info info_of(const wire::batch_view& batch, std::uint64_t position) {
  return {.base = batch.base_offset(),
          .last = batch.last_offset(),
          .position = position,
          .size = batch.size_bytes(),
          .max_timestamp_ms = batch.max_timestamp_ms()};
}

result<std::optional<batch_info>> read_batch_info(rt::file& segment, access how, std::uint64_t position,
                                                  std::uint64_t end) {
  std::array<std::byte, wire::batch_layout::header_size> raw{};
  if (position >= end) return std::nullopt;
  const auto there = static_cast<std::size_t>(std::min<std::uint64_t>(raw.size(), end - position));
  if (there < wire::batch_layout::prefix_size) return std::nullopt;
  MOLDAU_TRY(read_exactly(segment, how, position, mutable_bytes(raw).first(there)));
  MOLDAU_TRY_ASSIGN(const std::size_t size, wire::batch_size(bytes_view(raw).first(there)));
  if (size > end - position) return std::nullopt;
  // The fields that are asked for all lie in the header, so a view of it alone will do.
  batch_info info = info_of(wire::batch_view(bytes_view(raw)), position);
  if (info.base < offset(0) || info.last < info.base) {
    return fail(errc::corrupt_message, "a batch with impossible offsets");
  }
  info.size = size;
  return info;
}

result<std::optional<batch_info>> seek_batch(rt::file& segment, access how, std::uint64_t position, std::uint64_t end,
                                             offset at) {
  while (true) {
    MOLDAU_TRY_ASSIGN(const auto batch, read_batch_info(segment, how, position, end));
    if (!batch || batch->last >= at) return batch;
    position = batch->end();
  }
}

result<bool> matches_time_entry(rt::file& segment, std::uint64_t position, std::uint64_t end, offset at,
                                std::int64_t timestamp_ms) {
  const auto batch = seek_batch(segment, access::blocking, position, end, at);
  if (!batch && batch.error().code != errc::corrupt_message) return std::unexpected<error>(batch.error());
  return batch && *batch && (*batch)->base <= at && (*batch)->max_timestamp_ms == timestamp_ms;
}

result<bool> batch_walk::fill(std::size_t wanted, std::size_t read_ahead) {
  if (filled_ - from_ >= wanted) return true;
  const std::uint64_t rest = end_ - position_;
  if (rest < wanted) return false;
  const auto take = static_cast<std::size_t>(std::min<std::uint64_t>(rest, std::max(wanted, read_ahead)));
  if (buffer_.size() < take) {
    shared_bytes larger = shared_bytes::allocate(take);
    if (filled_ > from_) std::memcpy(larger.writable().data(), buffer_.data() + from_, filled_ - from_);
    buffer_ = std::move(larger);
  } else if (filled_ > from_) {
    std::memmove(buffer_.writable().data(), buffer_.data() + from_, filled_ - from_);
  }
  filled_ -= from_;
  from_ = 0;
  MOLDAU_TRY_ASSIGN(const std::size_t got,
                    segment_.read_at(position_ + filled_, buffer_.writable().subspan(filled_, take - filled_)));
  filled_ += got;
  return filled_ >= wanted;
}

result<std::optional<wire::batch_view>> batch_walk::next() {
  return step(usual_buffer, {});
}

result<std::optional<wire::batch_view>> batch_walk::next_wherever_it_belongs() {
  return step(usual_buffer, {.in_its_place = false, .may_grow_buffer = false});
}

result<std::optional<wire::batch_view>> batch_walk::next_header() {
  // Many small batches come with one read; of large ones, what lies between their headers would be read for nothing.
  constexpr std::size_t large_batch = 8U << 10U;
  constexpr std::size_t small_batches = 64U << 10U;
  const std::uint64_t last_size = position_ - last_position_;
  const bool small = last_size > 0 && last_size < large_batch;
  return step(small ? small_batches : wire::batch_layout::header_size, {.whole = false});
}

result<std::optional<wire::batch_view>> batch_walk::step(std::size_t read_ahead, wanted what) {
  if (position_ >= end_) return std::nullopt;
  // A message of an old format may be shorter than a header of today's.
  const auto header =
      static_cast<std::size_t>(std::min<std::uint64_t>(wire::batch_layout::header_size, end_ - position_));
  if (header < wire::batch_layout::prefix_size) return std::nullopt;
  MOLDAU_TRY_ASSIGN(const bool begun, fill(header, read_ahead));
  if (!begun) return std::nullopt;
  const bytes_view front = buffer_.view().subspan(from_, header);
  MOLDAU_TRY_ASSIGN(const std::size_t size, wire::batch_size(front));
  if (size > end_ - position_) return std::nullopt;
  std::size_t given = std::min(size, header);
  const bool fits = what.may_grow_buffer || size <= usual_buffer || wire::batch_view(front).is_legacy();
  if ((what.whole && fits) || wire::batch_view(front).is_control()) {
    MOLDAU_TRY_ASSIGN(const bool whole, fill(size, read_ahead));
    if (!whole) return std::nullopt;
    given = size;
  }
  const wire::batch_view batch(buffer_.view().subspan(from_, given));
  if ((what.in_its_place && batch.base_offset() < offset(0)) || batch.last_offset_delta() < 0) {
    return fail(errc::corrupt_message, "a batch with a negative offset");
  }
  last_position_ = position_;
  position_ += size;
  from_ += size;
  if (from_ > filled_) from_ = filled_ = 0;
  return batch;
}

}  // namespace moldau::storage
