#pragma once

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "admin/copy/log/batches.hpp"
#include "core/rt/task.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::copy {

using record_visitor = std::function<void(const record_view&)>;

/// Stands for the end of a log, however far it grows.
inline constexpr offset open_end{INT64_MAX};

/// One partition, in a cluster or in a backup. Reads leave out markers and aborted transactions.
/// Errors: `offset_out_of_range`, `corrupt_message`, and those of the cluster or the store.
class log_reader {
 public:
  struct cursor : read_position {
    explicit cursor(offset from) : read_position{.next = from} {}
    bool is_at_end = false;
  };
  struct record_count {
    std::uint64_t records = 0;
    /// An offset had no record.
    bool has_gap = false;
  };

  explicit log_reader(topic_partition of) : partition_(std::move(of)) {}
  virtual ~log_reader() = default;

  [[nodiscard]] const topic_partition& partition() const { return partition_; }
  [[nodiscard]] virtual rt::task<result<offset>> find_start() = 0;
  /// At least the last stable offset.
  [[nodiscard]] virtual rt::task<result<offset>> find_end() = 0;
  /// Some batches as they are stored, for a caller that reads up to `until`. The last may be cut short.
  [[nodiscard]] virtual rt::task<result<fetched_batches>> fetch(offset from, offset until) = 0;
  /// Adds the log's place to a message.
  [[nodiscard]] virtual error named(const error& why) const { return why; }

  /// Visits the records of one fetch, and moves `at`.
  [[nodiscard]] rt::task<result<void>> scan_once(cursor& at, offset until, record_visitor visit);
  /// Visits the records up to `until` or the readable end, and returns the offset behind them.
  [[nodiscard]] rt::task<result<offset>> scan(offset from, offset until, record_visitor visit);
  /// Decompresses nothing, so a batch counts in full if any of its offsets is in the range.
  [[nodiscard]] rt::task<result<record_count>> count(offset from, offset until);

 private:
  rt::task<result<std::vector<std::byte>>> read_batches(cursor& at, offset until);

  topic_partition partition_;
};

}  // namespace moldau::copy
