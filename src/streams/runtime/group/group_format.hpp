#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "streams/runtime/group/spread.hpp"
#include "streams/runtime/group/topology_outline.hpp"

/// The user data of the group's subscriptions and assignments.
///
/// A subscription is Kafka Streams' version 11, followed by an extension. Later versions may only append fields.
namespace moldau::streams {

/// The options of a member that shape its assignment.
struct member_settings {
  std::string application_server = {};
  std::int32_t standby_replicas = 0;

  friend bool operator==(const member_settings&, const member_settings&) = default;
};

struct subscription_info {
  uuid process_id = {};
  /// Makes each subscription differ from the one before, so that the coordinator starts a rebalance for it.
  std::int8_t join_number = 0;
  /// Of the whole instance, as in `spread_process`.
  std::map<task_id, std::int64_t> stored = {};
  std::set<task_id> current = {};
  /// Of this thread.
  std::map<task_id, held_copy> copies = {};
  /// Nothing in a subscription without the extension.
  std::optional<member_settings> settings = {};
  /// A member without one gets no tasks.
  topology_outline outline = {};

  friend bool operator==(const subscription_info&, const subscription_info&) = default;
};

struct assignment_info {
  struct instance {
    uuid process_id;
    std::string application_server;

    friend bool operator==(const instance&, const instance&) = default;
  };
  /// Indexes into `instances`.
  struct replicas {
    std::optional<std::size_t> active = {};
    std::vector<std::size_t> copies = {};

    friend bool operator==(const replicas&, const replicas&) = default;
  };

  /// As in `task_spread`.
  bool is_balanced = true;
  bool needs_follow_up = false;
  /// As the member sent them. A static member that restarts gets the assignment of its predecessor.
  std::optional<member_settings> settings = {};
  std::map<task_id, copy_role> copies = {};
  /// The whole group's layout.
  std::vector<instance> instances = {};
  std::map<task_id, replicas> tasks = {};
  std::map<std::string, std::int32_t> partitions = {};
  /// The leader's, and the member's as it sent it. Both are empty in version 1, which a coordinator may have stored.
  topology_outline leader_outline = {};
  topology_outline member_outline = {};

  friend bool operator==(const assignment_info&, const assignment_info&) = default;
};

[[nodiscard]] shared_bytes encode_subscription_info(const subscription_info& info);
[[nodiscard]] shared_bytes encode_assignment_info(const assignment_info& info);
/// Errors, of both: `errc::malformed`.
[[nodiscard]] result<subscription_info> decode_subscription_info(bytes_view from);
[[nodiscard]] result<assignment_info> decode_assignment_info(bytes_view from);

}  // namespace moldau::streams
