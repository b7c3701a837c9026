#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>

#include "core/rt/file.hpp"
#include "core/wire/compression.hpp"
#include "core/wire/record_batch.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/cleaner_throttle.hpp"
#include "server/storage/log_options.hpp"
#include "server/storage/offset_map.hpp"
#include "server/storage/segment.hpp"
#include "server/storage/txn_index.hpp"

namespace moldau::storage {

/// Which transactions are open or aborted at the place that compaction has come to.
class compaction_transactions {
 public:
  /// `aborted` by marker, of all that is walked. Those that are kept are added to `kept`, if given.
  compaction_transactions(std::vector<aborted_entry> aborted, std::vector<aborted_entry>* kept);

  /// Whether the batch's records are of an aborted transaction. Called for every data batch in order.
  bool is_aborted(const wire::batch_view& batch);
  /// Whether the marker ends a transaction of which nothing is left. Called for every control batch in order.
  bool ends_empty(const wire::batch_view& batch);

 private:
  struct open_abort {
    aborted_entry entry;
    bool seen = false;
  };
  void begin_up_to(offset at);

  std::vector<aborted_entry> aborted_;
  std::size_t next_ = 0;
  std::vector<aborted_entry>* kept_;
  std::unordered_map<producer_id, open_abort> open_;
  std::set<producer_id> committed_;
};

/// What compaction of one log needs to know; copied from the log, used on a worker.
struct compaction_plan {
  /// From the first segment to the last that may be cleaned.
  std::vector<std::shared_ptr<segment>> segments;
  offset first_dirty;
  /// Segments from here on stay as they are.
  offset end;
  log_options options;
  std::int64_t now_ms = 0;
  std::unordered_map<producer_id, offset> last_of_producer;
  /// Of the whole log: a marker may lie behind what is cleaned.
  std::vector<aborted_entry> aborted;
  /// Whether expired tombstones and markers may be removed (`log_listener::may_purge`).
  bool may_purge = true;
  /// Once true, what runs ends with `errc::closed` at the next batch. Null: it never ends early.
  const std::atomic<bool>* ended = nullptr;
  /// `storage_options::write_reserve`.
  std::function<std::uint64_t(std::uint64_t total_bytes)> write_reserve = {};
  /// Producers were refused before the first group was written. Then only compaction may be able to make room for them.
  bool may_use_reserve = false;

  /// What every offset of `segments[index]` lies below.
  [[nodiscard]] offset end_of(std::size_t index) const {
    return index + 1 < segments.size() ? segments[index + 1]->base : end;
  }
  [[nodiscard]] result<void> go_on() const {
    if (ended == nullptr || !ended->load(std::memory_order_relaxed)) return {};
    return fail(errc::closed, "compaction was ended");
  }
};

/// Reads the dirty part and notes each key's last offset. Returns where it stopped: `plan.end`, or a segment's start
/// once the map is full. Blocks.
cleaner_job<result<offset>> fill_offset_map(rt::file_system& files, const compaction_plan& plan, offset_map& map);

/// Adds the expired tombstones of the clean part, as far as the map has room. A tombstone is removed only if the map
/// has its key, and thus together with all older values: a stale cleaner checkpoint must not bring a key back. Blocks.
cleaner_job<result<void>> map_expired_tombstones(rt::file_system& files, const compaction_plan& plan, offset_map& map);

/// A run of segments that become one.
using segment_group = std::vector<std::shared_ptr<segment>>;
/// Groups neighbours below `end` as far as together they are no larger, in bytes and in offsets, than a segment may be,
/// and fit into the disk's free space. Takes the segments out of the plan, which would keep their files open. Blocks.
[[nodiscard]] std::vector<segment_group> take_groups(rt::file_system& files, compaction_plan& plan, offset end);

/// Carries the transactions and the codecs from one group to the next.
struct compaction_state {
  explicit compaction_state(const compaction_plan& plan) : transactions(plan.aborted, &kept_aborted) {}
  std::vector<aborted_entry> kept_aborted;
  compaction_transactions transactions;
  wire::codec_context codecs;
  /// Whether the last group has lost an expired tombstone or marker, and whether any group has had to keep one.
  bool has_purged = false;
  bool has_held_purge = false;
};

/// Writes what is to stay of a group to `.cleaned` files, synced and open. Empty groups give an empty segment.
/// `mapped_end` is where the map ends. Blocks.
cleaner_job<result<std::shared_ptr<segment>>> clean_group(rt::file_system& files, const compaction_plan& plan,
                                                          const segment_group& group, const offset_map& map,
                                                          offset mapped_end, compaction_state& state);

/// Puts the cleaned segment's files in the place of its group's: `.cleaned` to `.swap`, the old ones to `.deleted`
/// (returned), `.swap` to their names. A crash in between is finished or undone at the next start. Closes the cleaned
/// segment's files, which readers use meanwhile. Blocks.
[[nodiscard]] result<std::vector<std::string>> swap_in(rt::file_system& files, segment& cleaned,
                                                       const segment_group& group);

/// `swap_in`, after which the group holds only `cleaned`. If the disk is short of space, the old files are removed at
/// once instead of being returned: the next group needs their room. Readers that have them open aren't affected.
/// Blocks.
[[nodiscard]] result<std::vector<std::string>> replace_group(rt::file_system& files, const compaction_plan& plan,
                                                             const std::shared_ptr<segment>& cleaned,
                                                             segment_group& group);

}  // namespace moldau::storage
