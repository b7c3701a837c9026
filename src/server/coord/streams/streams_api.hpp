#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "moldau/core/errc.hpp"
#include "server/coord/streams/streams_group.hpp"

// Results of the streams group protocol (KIP-1071).

namespace moldau::coord {

using partitions_by_topic = std::map<std::string, std::set<partition_id>, std::less<>>;

/// The input partitions of the tasks behind one endpoint.
struct hosted_partitions {
  partitions_by_topic active;
  partitions_by_topic standby;
};
using endpoint_map = std::map<user_endpoint, hosted_partitions>;

struct streams_heartbeat_result {
  errc error = errc::none;
  std::string error_message = {};
  std::string member_id = {};
  std::int32_t member_epoch = 0;
  std::int32_t heartbeat_interval_ms = 0;
  std::vector<streams_status> statuses = {};
  /// Left out if the member knows them, as are the endpoints.
  std::optional<task_set> tasks = {};
  std::int32_t endpoints_epoch = 0;
  std::optional<endpoint_map> endpoints = {};
  /// The caller creates these in the member's name.
  internal_topics topics_to_create = {};
};

struct described_streams_group {
  errc error = errc::none;
  std::string error_message = {};
  streams_state state = {};
  /// The size that each internal topic has or will get, if that is known.
  count_by_name partitions = {};
};

}  // namespace moldau::coord
