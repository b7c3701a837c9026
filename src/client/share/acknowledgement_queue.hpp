#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "core/rt/world.hpp"
#include "core/wire/protocol/share_acknowledge_request.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::client {

/// Numbered as on the wire.
enum class acknowledgement : std::int8_t { gap = 0, accept = 1, release = 2, reject = 3, renew = 4 };

struct acknowledged_range {
  offset first;
  offset last;
  acknowledgement type;
};

struct partition_acknowledgements {
  std::string topic;
  std::vector<acknowledged_range> ranges;
  /// Whether the application is told the result. It isn't for gaps and for records that it never got.
  bool is_reported = false;
  /// The end of the retries; unset before the first failure.
  rt::time_point retry_until = rt::time_point::max();
};

/// Acknowledgements that go into one request.
using acknowledgement_queue = std::map<topic_id_partition, partition_acknowledgements>;

/// The queue in wire format: ranges ascend, and neighbours of one type are merged. An offset that was queued twice, as
/// by repeated renewals, is sent once.
[[nodiscard]] std::vector<wire::protocol::share_acknowledge_request::acknowledge_topic> to_request_topics(
    acknowledgement_queue& queue);

}  // namespace moldau::client
