#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>

#include "admin/operations/offset_ranges.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"

/// Counts records and lag. Transactions leave gaps between offsets: their markers, and their aborted records.
namespace moldau::operations {

/// The records from `first` up to, but without, `end`. `gaps` is null for a partition without known ones.
[[nodiscard]] std::int64_t count_records(std::int64_t first, std::int64_t end, const offset_ranges* gaps);

/// The records that a group has yet to read. Deleted ones no longer wait, and without a commit all others do.
[[nodiscard]] std::optional<std::int64_t> count_lag(std::optional<std::int64_t> committed,
                                                    std::optional<std::int64_t> start, std::optional<std::int64_t> end,
                                                    const offset_ranges* gaps);

struct record_range {
  topic_partition partition;
  std::int64_t first = 0;
  std::int64_t end = 0;
};

/// Finds gaps by reading, because no request tells them. It reads only the newest offsets of partitions with
/// transactions, each of them once, and a few megabytes in one call. For one thread at a time.
class gap_finder {
 public:
  explicit gap_finder(client::consumer_options options);

  /// Blocks. A range that it can't read, or that the user may not read, keeps the gaps that are known.
  void update(client::admin& admin, std::span<const record_range> ranges);
  /// Call it for a topic that was deleted or created again.
  void forget(const std::string& topic);
  /// Null if none is known. Later updates don't change the set.
  [[nodiscard]] std::shared_ptr<const offset_ranges> of(const topic_partition& partition) const;

 private:
  struct partition_state {
    bool has_transactions = false;
    /// The log's end when the leader was last asked for its producers.
    std::int64_t asked_end = -1;
    /// The offsets that have been read.
    offset_ranges read = {};
    std::shared_ptr<offset_ranges> gaps = {};

    /// The reader has come from `first` to `end`, and has found a record only at the last offset, if at all.
    void pass(std::int64_t first, std::int64_t end, bool ends_with_record);
  };
  using unread_ranges = std::map<topic_partition, record_range>;

  void find_transactions(client::admin& admin, unread_ranges& unread);
  [[nodiscard]] result<void> read(unread_ranges unread);

  client::consumer_options options_;
  std::optional<client::consumer> consumer_;
  std::map<topic_partition, partition_state> partitions_;
};

}  // namespace moldau::operations
