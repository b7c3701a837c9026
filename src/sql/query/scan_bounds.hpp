#pragma once

#include <cstdint>
#include <limits>
#include <span>

#include "sql/query/table.hpp"
#include "sql/query/topic_layout.hpp"

namespace moldau::sql {

/// Inclusive bounds of the wanted records of one partition. Time has no upper one, because timestamps can be out of
/// order.
struct scan_bounds {
  std::int64_t offset_min = 0;
  std::int64_t offset_max = std::numeric_limits<std::int64_t>::max();
  std::int64_t timestamp_ms_min = 0;

  [[nodiscard]] bool is_empty() const { return offset_max < offset_min; }
};

[[nodiscard]] scan_bounds find_bounds(const row_filter& filter, std::span<const column_source> sources,
                                      partition_id partition);

}  // namespace moldau::sql
