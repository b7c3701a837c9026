#include "sql/query/scan_bounds.hpp"

#include <algorithm>

namespace moldau::sql {
namespace {

constexpr scan_bounds no_records{.offset_max = -1};

scan_bounds intersect(const scan_bounds& a, const scan_bounds& b) {
  return {std::max(a.offset_min, b.offset_min), std::min(a.offset_max, b.offset_max),
          std::max(a.timestamp_ms_min, b.timestamp_ms_min)};
}

scan_bounds unite(const scan_bounds& a, const scan_bounds& b) {
  if (a.is_empty() || b.is_empty()) return a.is_empty() ? b : a;
  return {std::min(a.offset_min, b.offset_min), std::max(a.offset_max, b.offset_max),
          std::min(a.timestamp_ms_min, b.timestamp_ms_min)};
}

}  // namespace

scan_bounds find_bounds(const row_filter& filter, std::span<const column_source> sources, partition_id partition) {
  if (filter.kind != row_filter::operation::range) {
    const bool needs_all = filter.kind == row_filter::operation::all_of;
    scan_bounds out = needs_all ? scan_bounds{} : no_records;
    for (const row_filter& child : filter.children)
      out = (needs_all ? intersect : unite)(out, find_bounds(child, sources, partition));
    return out;
  }
  switch (sources[filter.column]) {
    case column_source::partition:
      return filter.min <= partition.value() && partition.value() <= filter.max ? scan_bounds{} : no_records;
    case column_source::offset:
      return {.offset_min = filter.min, .offset_max = filter.max};
    case column_source::timestamp:
      return {.timestamp_ms_min = filter.min / 1000};
    default:
      return {};
  }
}

}  // namespace moldau::sql
