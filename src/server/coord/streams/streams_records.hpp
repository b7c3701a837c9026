#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "server/coord/record.hpp"
#include "server/coord/streams/streams_group.hpp"

// Kafka's records of a streams group in `__consumer_offsets`.

namespace moldau::coord::streams_records {

enum record_type : std::int16_t {
  epoch_type = 17,
  member_type = 19,
  target_epoch_type = 20,
  target_type = 21,
  current_type = 22,
  topology_type = 23,
};

[[nodiscard]] record of_epoch(std::string_view group, const streams_epoch& epoch);
[[nodiscard]] record of_topology(std::string_view group, const wire::coordinator::streams_group_topology_value& value);
[[nodiscard]] record of_member(std::string_view group, std::string_view member,
                               const streams_member_metadata& metadata);
[[nodiscard]] record of_current(std::string_view group, std::string_view member, const streams_assignment& current);
[[nodiscard]] record of_target(std::string_view group, std::string_view member, const task_set& target);
[[nodiscard]] record of_target_epoch(std::string_view group, std::int32_t epoch, std::int64_t wall_ms);

/// Tombstones come complete and in the order that Kafka's replay insists on.
[[nodiscard]] std::vector<record> member_tombstones(std::string_view group, std::string_view member);
[[nodiscard]] std::vector<record> group_tombstones(const streams_group& group);

struct target_epoch {
  std::int32_t epoch = 1;
  std::int64_t wall_ms = 0;
};

// Each reads a record's value, which begins with its version.
[[nodiscard]] result<streams_epoch> read_epoch(bytes_view value);
[[nodiscard]] result<streams_topology> read_topology(bytes_view value);
[[nodiscard]] result<streams_member_metadata> read_member(bytes_view value);
[[nodiscard]] result<streams_assignment> read_current(bytes_view value);
[[nodiscard]] result<task_set> read_target(bytes_view value);
[[nodiscard]] result<target_epoch> read_target_epoch(bytes_view value);

}  // namespace moldau::coord::streams_records
