#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "server/storage/log_options.hpp"

namespace moldau::storage {

class segment;

/// Segments in the order of their base offsets.
using segment_list = std::vector<std::shared_ptr<segment>>;

/// The segments of one log. It decides when to roll, what retention deletes and where a truncation cuts. It does no
/// I/O: the log runs the file operations of truncation.hpp and deletion_queue.hpp on workers.
///
/// A segment is first **active** (the last one, which is appended to), then **rolled** (its indexes are still in
/// memory), and then **finished**. Only finished segments are compacted, uploaded or deleted. Lives on its log's core.
class segment_set {
  using segment_map = std::map<offset, std::shared_ptr<segment>>;

 public:
  using const_iterator = segment_map::const_iterator;

  /// All three outlive it. It has no segments until `reset`.
  segment_set(rt::world& world, const std::string& directory, const log_options& options)
      : world_(world), directory_(directory), options_(options) {}
  segment_set(const segment_set&) = delete;
  segment_set& operator=(const segment_set&) = delete;

  /// Takes the segments that recovery has loaded. All but the last are finished.
  void reset(segment_list loaded);

  // Pairs of base offset and segment, ascending.
  [[nodiscard]] const_iterator begin() const { return by_base_.begin(); }
  [[nodiscard]] const_iterator end() const { return by_base_.end(); }
  [[nodiscard]] const_iterator upper_bound(offset at) const { return by_base_.upper_bound(at); }
  /// The last segment that begins at or below `at`. There must be one.
  [[nodiscard]] const_iterator floor(offset at) const;
  [[nodiscard]] bool contains(offset base) const { return by_base_.contains(base); }
  [[nodiscard]] std::size_t size() const { return by_base_.size(); }
  [[nodiscard]] std::uint64_t size_bytes() const;
  [[nodiscard]] segment_list list() const;
  [[nodiscard]] segment& active() const { return *active_; }
  [[nodiscard]] const std::shared_ptr<segment>& share_active() const { return active_; }

  // Rolling

  /// Call it after the options have changed.
  void choose_roll_jitter();
  /// Whether the active segment's positions, offsets and indexes have room for a batch.
  [[nodiscard]] bool can_take(std::size_t size_bytes, offset last) const;
  /// Whether a batch needs a new segment, for that reason or by `segment.bytes` or `segment.ms`.
  [[nodiscard]] bool must_roll(std::size_t size_bytes, offset last, std::int64_t max_timestamp_ms) const;
  /// Starts a new active segment, without files. `producers` is their snapshot at `base`.
  void roll(offset base, std::vector<std::byte> producers);
  /// Oldest first.
  [[nodiscard]] const segment_list& rolled() const { return rolled_; }
  /// The indexes and the snapshot of the oldest rolled segment are in their files now.
  void finish_oldest_rolled();

  // Retention (retention.cpp)

  struct expired {
    segment_list segments;
    /// For the log's message.
    std::string reason;
  };
  /// The segments that end at or below `log_start`, except the active one.
  [[nodiscard]] segment_list find_below(offset log_start) const;
  /// The oldest segments that retention deletes; they may include the active one. None ends above `end_max`.
  /// `find_without_times` must be empty.
  [[nodiscard]] expired find_expired(std::int64_t now_ms, offset log_end, offset end_max) const;
  /// Whether a tiered log's active segment is idle and beyond the local retention, so that it should be uploaded.
  [[nodiscard]] bool must_roll_for_upload(std::int64_t now_ms) const;
  /// The finished segments whose timestamps haven't been read yet.
  [[nodiscard]] segment_list find_without_times() const;
  /// Frees the descriptors of the finished segments until they are needed again.
  void close_finished_files();
  void remove(const std::shared_ptr<segment>& gone);

  // Truncation and compaction

  /// Whether the batch that holds an offset is the first to go, or its whole segment.
  enum class cut_at : std::uint8_t { batch, segment };
  struct cut {
    /// Records at this offset and above go.
    offset end;
    /// The segment that becomes the last one, and the offset behind it before the cut.
    std::shared_ptr<segment> last;
    offset last_end;
    /// The segments behind it, which go entirely.
    segment_list removed;
  };
  /// Changes nothing: after the files were cut, the log is loaded again.
  [[nodiscard]] cut plan_cut(offset end, cut_at where, offset log_end) const;
  /// Forgets the rolled segments' unsaved indexes, before a truncation removes all segments.
  void discard_rolled() { rolled_.clear(); }
  /// Puts a compacted segment in the place of the finished ones that it was made from.
  void replace(std::span<const std::shared_ptr<segment>> old, std::shared_ptr<segment> compacted);
  /// The files from that segment on have been rewritten, so a copy of them is outdated.
  void note_rewritten(offset base);
  /// The lowest such base since the last call; the largest offset if there is none.
  [[nodiscard]] offset take_rewritten_from();

 private:
  rt::world& world_;
  const std::string& directory_;
  const log_options& options_;
  segment_map by_base_;
  std::shared_ptr<segment> active_;
  segment_list rolled_;
  std::int64_t roll_jitter_ms_ = 0;
  offset rewritten_from_{0};
};

/// Whether the set still has `one`: it was neither deleted nor compacted or truncated.
[[nodiscard]] bool holds(const segment_set& segments, const std::shared_ptr<segment>& one);

}  // namespace moldau::storage
