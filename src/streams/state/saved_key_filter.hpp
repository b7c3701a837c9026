#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "streams/state/bloom_filter.hpp"
#include "streams/state/cache_budget.hpp"
#include "streams/state/storage.hpp"

namespace moldau::streams {

/// Spares a row cache the lookups of keys that the database lacks. Such a lookup asks the filter of every sorted run,
/// and costs more than all the rest of a simple record.
///
/// Only a store with many such lookups gets a filter. They then pay for a scan of the saved keys, in short steps, and
/// the cache adds the keys that it evicts. So the finished filter has every key that is saved but not cached. It grows
/// with the store, and is dropped when it outgrows its share of the budget. A later scan begins without deleted keys.
///
/// Hashes are those of `hash_index`. Belongs to the cache's thread.
class saved_key_filter {
 public:
  saved_key_filter(row_source& saved, cache_budget& budget) : saved_(saved), budget_(budget) {}
  saved_key_filter(const saved_key_filter&) = delete;
  saved_key_filter& operator=(const saved_key_filter&) = delete;
  ~saved_key_filter() { drop(); }

  /// Whether the database may have a key that isn't cached.
  [[nodiscard]] bool may_be_saved(std::uint32_t hash) const { return !is_complete() || contains(hash); }
  void prefetch(std::uint32_t hash) const {
    for (const bloom_filter& layer : layers_) layer.prefetch(hash);
  }
  /// Call it for every saved row that leaves the cache.
  void add(std::uint32_t hash);
  /// Call it when the database lacked a key. It may read saved rows, and returns true if the memory may have changed.
  bool note_miss();
  [[nodiscard]] std::size_t memory_bytes() const { return memory_bytes_; }

 private:
  [[nodiscard]] bool is_complete() const { return !layers_.empty() && !scan_from_; }
  [[nodiscard]] bool contains(std::uint32_t hash) const;
  void add_layer(std::size_t size_bytes);
  void begin_scan_if_due();
  void scan_step();
  void drop();

  row_source& saved_;
  cache_budget& budget_;
  /// Only the last one takes new keys. Empty while there is no filter.
  std::vector<bloom_filter> layers_;
  std::size_t memory_bytes_ = 0;
  /// The next key of an unfinished scan.
  std::optional<std::string> scan_from_;
  /// Since the last filter was dropped.
  std::uint64_t misses_ = 0;
};

}  // namespace moldau::streams
