#include "streams/state/row_arena.hpp"

#include <algorithm>
#include <bit>

#include "core/base/assert.hpp"

namespace moldau::streams {

std::uint32_t row_arena::find_room(std::size_t size_bytes) {
  if (open_ && segments_[*open_].capacity - segments_[*open_].used >= size_bytes) return *open_;
  // Segments grow with the arena, so that thousands of small stores take little memory.
  const std::size_t usual = std::clamp<std::size_t>(std::bit_floor(memory_bytes_ / 8), 256, alignment << offset_bits);
  const bool is_shared = size_bytes <= usual / 2;
  if (free_numbers_.empty()) {
    MOLDAU_ASSERT(segments_.size() < std::size_t{1} << (31 - offset_bits));
    free_numbers_.push_back(static_cast<std::uint32_t>(segments_.size()));
    segments_.emplace_back();
  }
  const std::uint32_t number = free_numbers_.back();
  const std::size_t capacity = is_shared ? usual : size_bytes;
  segments_[number] = {.bytes = std::make_unique_for_overwrite<std::byte[]>(capacity), .capacity = capacity};
  free_numbers_.pop_back();
  by_age_.push_back(number);
  memory_bytes_ += capacity;
  if (is_shared) open_ = number;
  return number;
}

row_ref row_arena::add(bytes_view key, std::size_t value_capacity, std::int64_t time_ms) {
  const std::size_t size = (sizeof(arena_row) + key.size() + value_capacity + alignment - 1) / alignment * alignment;
  MOLDAU_ASSERT(size <= std::numeric_limits<std::uint32_t>::max());
  const std::uint32_t number = find_room(size);
  segment& into = segments_[number];
  auto* const row = new (into.bytes.get() + into.used)
      arena_row{.size_bytes = static_cast<std::uint32_t>(size), .key_size = static_cast<std::uint32_t>(key.size())};
  std::ranges::copy(key, row->data());
  const row_ref ref = (number << offset_bits) | static_cast<row_ref>(into.used / alignment);
  into.used += size;
  into.newest_ms = std::max(into.newest_ms, time_ms);
  row_bytes_ += size;
  return ref;
}

void row_arena::list_oldest(std::vector<row_ref>& into) {
  MOLDAU_ASSERT(!by_age_.empty());
  const std::uint32_t number = by_age_.front();
  if (open_ == number) open_.reset();
  into.clear();
  for (std::size_t at = 0; at < segments_[number].used;) {
    const row_ref ref = (number << offset_bits) | static_cast<row_ref>(at / alignment);
    const arena_row& row = (*this)[ref];
    if (!row.is_garbage) into.push_back(ref);
    at += row.size_bytes;
  }
}

void row_arena::release_oldest() {
  const std::uint32_t number = by_age_.front();
  segment& oldest = segments_[number];
  MOLDAU_ASSERT(open_ != number && garbage_bytes_ >= oldest.used);
  memory_bytes_ -= oldest.capacity;
  row_bytes_ -= oldest.used;
  garbage_bytes_ -= oldest.used;
  oldest = {};
  by_age_.pop_front();
  free_numbers_.push_back(number);
}

}  // namespace moldau::streams
