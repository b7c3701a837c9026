#include "sql/query/topic_table.hpp"

#include <algorithm>
#include <map>

#include "sql/query/latest_offsets.hpp"
#include "sql/query/partition_reader.hpp"
#include "sql/query/scan_bounds.hpp"

namespace moldau::sql {

std::uint64_t topic_table::estimate_rows() const {
  std::int64_t rows = 0;
  for (const offset_range& range : topic_.ranges) {
    rows +=
        topic_.request.view == table_view::tail ? std::min(range.size(), topic_.request.tail_records) : range.size();
  }
  return static_cast<std::uint64_t>(rows);
}

result<std::shared_ptr<table_scan>> topic_table::scan(std::vector<std::size_t> chosen, const row_filter& filter) const {
  const bool is_latest = topic_.request.view == table_view::latest;
  MOLDAU_TRY_ASSIGN(auto parts, is_latest ? find_latest_offsets(*topic_.context, *topic_.layout, topic_.ranges)
                                          : plan_ranges(filter));
  return make_topic_scan(
      topic_.context, topic_.layout,
      {.columns = std::move(chosen), .needs_all_fields = topic_.needs_all_fields, .is_current_table = is_latest},
      std::move(parts));
}

result<std::vector<scan_part>> topic_table::plan_ranges(const row_filter& filter) const {
  std::vector<scan_part> parts;
  std::map<topic_partition, std::int64_t> times_ms;
  for (offset_range range : topic_.ranges) {
    const scan_bounds bounds = find_bounds(filter, topic_.layout->sources, range.partition.partition);
    if (bounds.is_empty()) continue;
    if (topic_.request.view == table_view::tail) {
      MOLDAU_TRY_ASSIGN(range.begin, find_tail(*topic_.context, range, topic_.request.tail_records));
    }
    range.begin = std::max(range.begin, offset(bounds.offset_min));
    range.end = std::min(range.end - 1, offset(bounds.offset_max)) + 1;
    if (bounds.timestamp_ms_min > 0) times_ms[range.partition] = bounds.timestamp_ms_min;
    parts.push_back({std::move(range)});
  }
  if (times_ms.empty()) return parts;
  MOLDAU_TRY_ASSIGN(const auto firsts,
                    topic_.context->ask([&](client::consumer& one) { return one.offsets_for_times(times_ms); }));
  for (auto& [range, offsets, earlier] : parts) {
    if (!times_ms.contains(range.partition)) continue;
    const auto first = firsts.find(range.partition);
    range.begin = first == firsts.end() ? range.end : std::max(range.begin, first->second);
  }
  return parts;
}

}  // namespace moldau::sql
