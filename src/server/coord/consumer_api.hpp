#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/errc.hpp"
#include "moldau/core/topic_partition.hpp"

// Arguments and results of the consumer group protocol (KIP-848).

namespace moldau::coord {

using partition_set = std::set<topic_id_partition>;
using name_set = std::set<std::string, std::less<>>;

/// The member epochs that ask to leave: for good, or (a static member) until its session ends.
inline constexpr std::int32_t leave_epoch = -1;
inline constexpr std::int32_t static_leave_epoch = -2;

/// The topics that a client's regular expression may match.
struct topic_rights {
  /// Empty: all.
  std::function<bool(std::string_view topic)> may_describe = {};
  /// Whether it decides by other ACLs than the coordinator's image has. The next heartbeat then matches again.
  bool is_stale = false;
};

struct consumer_heartbeat_result {
  errc error = errc::none;
  std::string error_message = {};
  std::string member_id = {};
  std::int32_t member_epoch = 0;
  std::int32_t heartbeat_interval_ms = 0;
  /// Left out if the member knows it.
  std::optional<partition_set> assignment = {};
};

struct described_consumer_group {
  struct topic {
    topic_id id;
    std::string name;
    std::vector<partition_id> partitions = {};
  };
  struct member {
    std::string id;
    std::optional<std::string> instance_id;
    std::optional<std::string> rack;
    std::int32_t epoch = 0;
    std::string client_id;
    std::string client_host;
    name_set topics;
    std::string regex;
    /// Includes the partitions that it has yet to give up.
    std::vector<topic> assignment;
    std::vector<topic> target;
    bool is_classic = false;
  };
  errc error = errc::none;
  std::string error_message = {};
  std::string state = {};
  std::int32_t epoch = 0;
  std::int32_t assignment_epoch = 0;
  std::string assignor = {};
  std::vector<member> members = {};
};

/// Groups partitions, which are sorted by topic, into a message's entries with `topic_id` and `partitions`.
template <typename Entry, typename Partitions>
[[nodiscard]] std::vector<Entry> entries_by_topic(const Partitions& partitions) {
  std::vector<Entry> out;
  for (const topic_id_partition& one : partitions) {
    if (out.empty() || out.back().topic_id != one.topic) out.emplace_back().topic_id = one.topic;
    out.back().partitions.push_back(one.partition);
  }
  return out;
}

}  // namespace moldau::coord
