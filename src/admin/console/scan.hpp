#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "admin/console/decoder.hpp"
#include "moldau/core/result.hpp"

/// Finds a page of records in several partitions, within limits on records, bytes and time. No I/O of its own.
namespace moldau::console {

struct offset_range {
  std::int64_t next = 0;
  /// Exclusive.
  std::int64_t stop = 0;
};
using offset_ranges = std::map<partition_id, offset_range>;

struct range_handlers {
  /// Takes each record of the ranges, in the order of its partition. False ends that partition's range behind it.
  std::function<bool(partition_id, const record_view&)> on_record;
  /// Asked between records, and while none come.
  std::function<bool()> should_stop;
};
/// Reads the ranges, and advances each `next` over the offsets that it has passed. A range that is ended gets a new
/// `stop`.
using range_reader = std::function<result<void>(offset_ranges&, const range_handlers&)>;

struct scanned_partition {
  std::int64_t start_offset = 0;
  std::int64_t end_offset = 0;
  /// Both begin at the position of the scan. Afterwards the page has every match between them.
  std::int64_t from = 0;
  std::int64_t to = 0;
};
using scanned_partitions = std::map<partition_id, scanned_partition>;

struct scan_limits {
  /// The size of the page.
  std::size_t matches = 50;
  std::size_t records = 100'000;
  std::size_t bytes = std::size_t{64} * 1024 * 1024;
  /// A forward scan stops when its matches take this much memory.
  std::size_t kept_bytes = std::size_t{16} * 1024 * 1024;
  std::function<bool()> is_late = [] { return false; };
};

struct scan_result {
  /// Each partition's in the order of their offsets, and merged by timestamp.
  std::vector<shown_record> records = {};
  /// The records that the page has passed. The next page reads the others again.
  std::size_t scanned = 0;
  /// "end", "limit", "scan_limit" or "time_limit".
  const char* stopped = "end";
};

/// The first matches at or after each position. Advances `to`.
[[nodiscard]] result<scan_result> scan_forwards(scanned_partitions& partitions, const range_reader& read,
                                                record_decoder& decoder, const scan_limits& limits);
/// The last matches before each position. Moves `from` back.
[[nodiscard]] result<scan_result> scan_backwards(scanned_partitions& partitions, const range_reader& read,
                                                 record_decoder& decoder, const scan_limits& limits);

}  // namespace moldau::console
