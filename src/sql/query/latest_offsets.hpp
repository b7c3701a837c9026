#pragma once

#include <span>
#include <vector>

#include "sql/query/topic_layout.hpp"

namespace moldau::sql {

/// Reads the whole topic, and returns the ascending offsets of its keys' last records for each range. Tombstones and
/// the rows before a captured TRUNCATE are left out. It holds every key in memory, but no values.
[[nodiscard]] result<std::vector<std::vector<offset>>> find_latest_offsets(read_context& context,
                                                                           const topic_layout& layout,
                                                                           std::span<const offset_range> ranges);

}  // namespace moldau::sql
