#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "moldau/client/consumer.hpp"
#include "streams/topology/topology_parts.hpp"

/// A record with `timestamp_of` finds the rows that were written before it, by their Kafka timestamps. In an internal
/// topic, a record has its extracted time. So on the way to such a join, its last header has the original timestamp.
namespace moldau::streams {

/// Its value is an int64. No step sees it.
inline constexpr std::string_view written_time_header = "moldau.written";

[[nodiscard]] inline bool has_written_time(const record_view& record) {
  return !record.headers.empty() && record.headers.back().key == written_time_header;
}

/// The Kafka timestamp of the input record from which this one stems.
[[nodiscard]] std::int64_t written_time_ms(const record_view& record);

/// Whether a stream with `timestamp_of` joins this store, whose rows have Kafka's timestamps.
[[nodiscard]] bool is_joined_by_written_time(const topology_parts& parts, const std::string& store);

/// Whether the sink writes an internal topic on the way to such a join.
[[nodiscard]] bool passes_written_time(const topology_parts& parts, const node_spec& sink);

}  // namespace moldau::streams
