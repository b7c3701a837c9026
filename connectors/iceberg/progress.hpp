#pragma once

#include <cstdint>
#include <map>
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

  friend bool operator==(const source_position&, const source_position&) = default;
};

/// A partition that is missing has the default position.
using table_progress = std::map<source_partition, source_position>;

[[nodiscard]] source_position position_in(const table_progress& all, const source_partition& partition);

/// The key in a snapshot's summary, whose value has the partitions of that commit.
[[nodiscard]] std::string progress_summary_key(std::string_view connector);
/// The table property, which has all partitions and outlives expired snapshots.
[[nodiscard]] std::string progress_property(std::string_view connector, std::string_view branch);

/// {"orders":{"0":12,"1":[7,2]}}: an offset, with its generation unless that is 0.
[[nodiscard]] std::string progress_text(const table_progress& of);
/// Adds the partitions that `to` doesn't have yet. Errors are fatal.
[[nodiscard]] result<void> add_older_progress(table_progress& to, std::string_view text);

}  // namespace moldau::connectors::iceberg
