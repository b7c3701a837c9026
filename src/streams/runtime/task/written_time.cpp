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

bytes_view written_header_of(const record_view& record) {
  return has_written_time(record) ? record.headers.back().value.value_or(bytes_view()) : bytes_view();
}

}  // namespace

std::int64_t writer_time_ms(const record_view& record) {
  const bytes_view bytes = written_header_of(record);
  return bytes.size() >= 3 * sizeof(std::int64_t) ? number_at<std::int64_t>(bytes, 2 * sizeof(std::int64_t)) : -1;
}

written_order written_order_of(const record_view& record, partition_id partition) {
  // The partition only makes the order of two partitions' records the same in every run.
  constexpr std::int64_t partitions = 1'024;
  const bytes_view bytes = written_header_of(record);
  written_order out{
      .time_ms = record.timestamp_ms,
      .rank = (record.offset.value() % (INT64_MAX / partitions) * partitions) + (partition.value() % partitions)};
  if (bytes.size() >= 2 * sizeof(std::int64_t))
    out = {.time_ms = number_at<std::int64_t>(bytes, 0), .rank = number_at<std::int64_t>(bytes, sizeof(std::int64_t))};
  return {.time_ms = std::max<std::int64_t>(out.time_ms, 0), .rank = std::max<std::int64_t>(out.rank, 0)};
}

bool is_joined_by_written_time(const topology_parts& parts, const std::string& store) {
  return std::ranges::any_of(parts.nodes, [&](const auto& each) {
    return std::ranges::count(each.second.stores, store) > 0 && joins_by_written_time(parts, each.second);
  });
}

bool passes_written_time(const topology_parts& parts, const node_spec& sink) {
  if (sink.order.keeps_written_order || sink.order.sorts_by_writer_time) return true;
  return parts.is_internal(sink.sink.topic) && std::ranges::any_of(parts.nodes, [&](const auto& each) {
           return joins_by_written_time(parts, each.second) && upstream_of(parts, each.second).contains(&sink);
         });
}

}  // namespace moldau::streams
