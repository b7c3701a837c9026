#include "streams/runtime/task/written_time.hpp"

#include <algorithm>

#include "streams/state/big_endian.hpp"
#include "streams/topology/table_loads.hpp"
#include "streams/topology/time_flow.hpp"

namespace moldau::streams {
namespace {

bool has_extracted_times(const topology_parts& parts, const node_spec& node) {
  return std::ranges::any_of(upstream_of(parts, node),
                             [](const node_spec* each) { return static_cast<bool>(each->source.timestamp_of); });
}

bool joins_by_written_time(const topology_parts& parts, const node_spec& join) {
  return !join.joined_table.empty() &&
         std::ranges::any_of(join.stores, [&](const std::string& store) { return limits_later_rows(parts, store); }) &&
         has_extracted_times(parts, join) && !has_extracted_times(parts, parts.at(join.joined_table));
}

}  // namespace

std::int64_t written_time_ms(const record_view& record) {
  const bytes_view bytes = has_written_time(record) ? record.headers.back().value.value_or(bytes_view()) : bytes_view();
  return bytes.size() == sizeof(std::int64_t) ? number_at<std::int64_t>(bytes, 0) : record.timestamp_ms;
}

bool is_joined_by_written_time(const topology_parts& parts, const std::string& store) {
  return std::ranges::any_of(parts.nodes, [&](const auto& each) {
    return std::ranges::count(each.second.stores, store) > 0 && joins_by_written_time(parts, each.second);
  });
}

bool passes_written_time(const topology_parts& parts, const node_spec& sink) {
  return parts.is_internal(sink.sink.topic) && std::ranges::any_of(parts.nodes, [&](const auto& each) {
           return joins_by_written_time(parts, each.second) && upstream_of(parts, each.second).contains(&sink);
         });
}

}  // namespace moldau::streams
