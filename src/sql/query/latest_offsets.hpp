#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "sql/query/topic_scan.hpp"

namespace moldau::sql {

/// A quick test for PostgreSQL's placeholder of an unchanged large value: as text, in base64, or as a list of numbers.
[[nodiscard]] bool may_have_placeholder(std::string_view bytes);

/// Reads the whole topic, and returns a part with the last records of its keys for each range that has some. Tombstones
/// and the rows before a captured TRUNCATE are left out. It holds every key in memory, but no values.
[[nodiscard]] result<std::vector<scan_part>> find_latest_offsets(read_context& context, const topic_layout& layout,
                                                                 std::span<const offset_range> ranges);

}  // namespace moldau::sql
