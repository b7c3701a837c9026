#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "moldau/core/bytes.hpp"
#include "server/broker/lag/backlog.hpp"

/// Asks the leaders of partitions for backlogs. Other brokers are asked with ListOffsets.
namespace moldau::broker {

class broker_link;

/// The tagged field of a partition in ListOffsets. A request's holds offsets, and its response's holds the records and
/// the timestamp of each one's backlog; all are 64-bit integers. Kafka ignores it.
inline constexpr std::uint32_t backlog_tag = 10'000;
/// The time for which a leader reads its logs, for one request.
inline constexpr std::chrono::milliseconds backlog_search_time{1000};

struct backlog_query {
  topic_id_partition id;
  offset from;
  /// Set on the caller's core; stays empty if the leader doesn't respond.
  std::optional<backlog>* found = nullptr;
};

/// Asks all leaders at the same time, once.
[[nodiscard]] rt::task<void> find_backlogs(shard& at, broker_link& link, std::span<const backlog_query> queries);

/// The response's tagged field for that of a request. Call it on the partition's core, and hold a `use`.
[[nodiscard]] rt::task<std::string> answer_backlog_tag(shard& there, replica::partition& of, bytes_view asked,
                                                       rt::time_point deadline);

}  // namespace moldau::broker
