#include "streams/state/saved_key_filter.hpp"

#include <algorithm>
#include <utility>

#include "streams/state/hash_index.hpp"

namespace moldau::streams {
namespace {

/// A miss pays for a scan of so many bytes, which takes about as long as the miss. A slow disk keeps up with that too.
constexpr std::uint64_t scanned_bytes_per_miss = 1'024;
/// A row costs as much as this many further bytes.
constexpr std::uint64_t scanned_bytes_per_row = 128;
constexpr std::uint64_t misses_per_step = 64;

}  // namespace

bool saved_key_filter::contains(std::uint32_t hash) const {
  bool is_found = false;
  for (const bloom_filter& layer : layers_) is_found |= layer.may_contain(hash);
  return is_found;
}

void saved_key_filter::add(std::uint32_t hash) {
  if (layers_.empty() || contains(hash)) return;
  if (layers_.back().is_full()) {
    const std::size_t size_bytes = std::min(memory_bytes_, budget_.free_filter_bytes());
    // Each layer adds its own wrong answers, so a small one isn't worth having.
    if (size_bytes < std::max(memory_bytes_ / 8, bloom_filter::bytes_for(1))) {
      drop();
      return;
    }
    add_layer(size_bytes);
  }
  layers_.back().add(hash);
}

void saved_key_filter::add_layer(std::size_t size_bytes) {
  const std::size_t taken_bytes = layers_.emplace_back(size_bytes).memory_bytes();
  memory_bytes_ += taken_bytes;
  budget_.filter_bytes_ += taken_bytes;
}

void saved_key_filter::drop() {
  layers_.clear();
  budget_.filter_bytes_ -= std::exchange(memory_bytes_, 0);
  scan_from_.reset();
  misses_ = 0;
}

bool saved_key_filter::note_miss() {
  if (is_complete() || ++misses_ % misses_per_step != 0) return false;
  if (layers_.empty()) begin_scan_if_due();
  if (layers_.empty()) return false;
  scan_step();
  return true;
}

void saved_key_filter::begin_scan_if_due() {
  const row_totals totals = saved_.totals();
  if (misses_ * scanned_bytes_per_miss < totals.bytes + totals.rows * scanned_bytes_per_row) return;
  // Without room to grow, the filter would soon be dropped again.
  const std::size_t least_bytes = bloom_filter::bytes_for(totals.rows + totals.rows / 2);
  if (least_bytes > budget_.free_filter_bytes()) return;
  add_layer(least_bytes);
  scan_from_.emplace();
}

void saved_key_filter::scan_step() {
  std::uint64_t scanned_bytes = 0;
  std::optional<std::string> next;
  // A copy, because `add` may drop the filter.
  const std::string from = scan_from_.value_or(std::string());
  saved_.walk(as_bytes(from), {}, [&](bytes_view key, bytes_view value, std::int64_t) {
    if (scanned_bytes >= misses_per_step * scanned_bytes_per_miss) {
      next = as_text(key);
      return false;
    }
    scanned_bytes += scanned_bytes_per_row + key.size() + value.size();
    add(hash_index::hash_of(as_text(key)));
    return true;
  });
  if (!layers_.empty()) scan_from_ = std::move(next);
}

}  // namespace moldau::streams
