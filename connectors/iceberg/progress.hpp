#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "types.hpp"

/// How far a table holds each source partition.
namespace moldau::connectors::iceberg {

/// A topic and one of its partitions.
using source_partition = std::pair<std::string, std::int32_t>;

struct source_position {
  /// The table holds every record before this offset that was meant for it.
  std::int64_t next_offset = 0;
  /// Counts the resets, so that a position in a deleted topic never equals one in its successor.
  std::int64_t generation = 0;

  /// These two identify the record before `next_offset`. Earlier releases stored neither.
  std::string topic_id = {};
  std::optional<std::int64_t> last_timestamp_ms = {};
  /// A rollback has removed the records from `next_offset` up to this one, or `unknown_offset`; 0 if none are missing.
  std::int64_t missing_until = 0;
  /// Of the snapshot that has this position; 0 if it is unknown.
  std::int64_t sequence_number = 0;
  /// No earlier than that snapshot; 0 if it is unknown. It isn't stored.
  std::int64_t commit_time_ms = 0;

  /// Only the offset and the generation count.
  friend bool operator==(const source_position& a, const source_position& b) {
    return a.next_offset == b.next_offset && a.generation == b.generation;
  }
};

/// A rollback has removed records, and the table no longer shows which.
inline constexpr std::int64_t unknown_offset = -1;

/// A partition that is missing has the default position.
using table_progress = std::map<source_partition, source_position>;

[[nodiscard]] source_position position_in(const table_progress& all, const source_partition& partition);

/// "orders-3".
[[nodiscard]] std::string partition_text(const source_partition& partition);

/// The key in a snapshot's summary, whose value has the partitions of that commit.
[[nodiscard]] std::string progress_summary_key(std::string_view connector);
/// The table property, which has all partitions and outlives expired snapshots.
[[nodiscard]] std::string progress_property(std::string_view connector, std::string_view branch);

/// The key beside one of those two for the positions' other members, which earlier releases couldn't parse.
[[nodiscard]] std::string progress_details_key(std::string_view progress_key);

/// Sets `key` to {"orders":{"0":12,"1":[7,2]}}: an offset, with its generation unless that is 0. Also sets its details.
void store_progress(connect::properties& to, const std::string& key, const table_progress& of);
/// Reads `key` from a summary or from the table's properties. Errors are fatal.
[[nodiscard]] result<table_progress> read_progress(const value& from, const std::string& key);

/// Completes the positions of a branch's snapshots with those of the table property, which no rollback changes, and
/// marks the records that a rollback has removed. `oldest_sequence_number` is that of the oldest remaining ancestor.
void add_property_progress(table_progress& to, const table_progress& property, std::int64_t oldest_sequence_number);

}  // namespace moldau::connectors::iceberg
