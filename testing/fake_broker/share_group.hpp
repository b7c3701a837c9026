#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/rt/world.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::testing::fake {

/// A record that a share group has delivered at least once.
struct share_delivery {
  std::int16_t count = 0;
  bool is_finished = false;
  /// Empty unless it is acquired.
  std::string owner;
  rt::time_point locked_until{};
  leader_epoch acquired_under = no_leader_epoch;
  broker_id acquired_on = no_broker;
};

struct share_partition {
  offset start = no_offset;
  /// From `start` on.
  std::map<offset, share_delivery> deliveries;
};

struct share_member {
  std::string client_id;
  std::vector<std::string> topics;
  rt::time_point expires_at{};
};

struct share_fetch_session {
  std::int32_t epoch = 0;
  std::uint64_t connection = 0;
  std::set<topic_id_partition> partitions;
};

/// A share group (KIP-932) with the state of all brokers. Every member is assigned every partition of its topics.
struct share_group {
  std::int32_t epoch = 0;
  std::map<std::string, share_member, std::less<>> members;
  std::map<topic_id_partition, share_partition> partitions;
  /// By broker and member.
  std::map<std::pair<broker_id, std::string>, share_fetch_session> sessions;

  [[nodiscard]] std::string_view state_name() const { return members.empty() ? "Empty" : "Stable"; }
};

}  // namespace moldau::testing::fake
