#pragma once

#include <cstdint>
#include <unordered_map>
#include <vector>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::replica {
class partition;
}

namespace moldau::broker {

class shard;

/// The records of a partition that wait for a reader.
struct backlog {
  /// The offsets from the first waiting record to the last one.
  std::int64_t records = 0;
  /// The timestamp of the first one; -1 if there is none, or it is unknown.
  std::int64_t oldest_ms = -1;
  /// The offsets between the reader's position and the log's start, whose records were deleted unread.
  std::int64_t expired = 0;
};

/// Counts the records from `from` to the high watermark, without transaction markers. It reads a limited number of
/// batch headers, none after `deadline`, and counts the offsets of the rest. The caller holds a `use` of the partition.
[[nodiscard]] rt::task<std::int64_t> count_records(rt::world& world, replica::partition& of, offset from,
                                                   bool counts_aborted, rt::time_point deadline);

/// Finds backlogs in one core's partitions by reading batch headers. Transaction markers and aborted records at either
/// end don't count. It remembers its results, so an idle partition is read once. Lives on that core.
class backlog_finder {
 public:
  /// The caller holds a `use` of the partition, which this broker leads. Nothing is read after `deadline`: the count
  /// may then be too high, and the next call continues.
  [[nodiscard]] rt::task<backlog> find(shard& at, replica::partition& of, offset from, rt::time_point deadline);

 private:
  /// Offsets without a record for consumers. `is_exact`: the search ended at a record, not at a limit.
  struct empty_range {
    offset from = no_offset;
    offset to = no_offset;
    bool is_exact = false;
    /// Of the record at `to`.
    std::int64_t next_ms = -1;
  };
  struct known_ranges {
    leader_epoch epoch = no_leader_epoch;
    empty_range tail;
    /// Ranges that begin at readers' positions, the most recently used last.
    std::vector<empty_range> heads;
  };

  rt::task<backlog> find_waiting(shard& at, replica::partition& of, offset from, rt::time_point deadline);
  known_ranges& known_of(shard& at, const replica::partition& of);
  rt::task<empty_range> search_back(rt::world& world, replica::partition& of, empty_range known, offset lowest,
                                    rt::time_point deadline);
  rt::task<empty_range> search_forward(rt::world& world, replica::partition& of, empty_range known, offset end,
                                       rt::time_point deadline);
  /// Lets the core's other work run after every few reads.
  rt::task<void> count_read(rt::world& world);

  std::unordered_map<topic_id_partition, known_ranges> known_;
  unsigned reads_ = 0;
};

}  // namespace moldau::broker
