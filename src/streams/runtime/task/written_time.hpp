#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "moldau/client/consumer.hpp"
#include "streams/state/waiting_records.hpp"
#include "streams/topology/topology_parts.hpp"

/// A record with `timestamp_of` finds the rows that were written before it, by their Kafka timestamps. In an internal
/// topic, a record has its extracted time. So on the way to such a join, its last header has the original timestamp.
/// That header also orders records with equal times, where `node_order::keeps_written_order` is set.
namespace moldau::streams {

/// Its value is a `written_order`, as two int64. With `node_order::sorts_by_writer_time`, the writer's time follows as
/// a third. No step sees it.
inline constexpr std::string_view written_time_header = "moldau.written";

[[nodiscard]] inline bool has_written_time(const record_view& record) {
  return !record.headers.empty() && record.headers.back().key == written_time_header;
}

/// Of the input record from which this one stems.
[[nodiscard]] written_order written_order_of(const record_view& record, partition_id partition);

/// -1 if the record lacks it.
[[nodiscard]] std::int64_t writer_time_ms(const record_view& record);

/// Whether a stream with `timestamp_of` joins this store, whose rows have Kafka's timestamps.
[[nodiscard]] bool is_joined_by_written_time(const topology_parts& parts, const std::string& store);

/// Whether the sink writes an internal topic on the way to such a join, or to a step that sorts by that header.
[[nodiscard]] bool passes_written_time(const topology_parts& parts, const node_spec& sink);

}  // namespace moldau::streams
