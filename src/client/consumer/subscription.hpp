#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "client/consumer/consumer_partition.hpp"
#include "client/group/member_session.hpp"
#include "core/values/java_pattern.hpp"
#include "moldau/client/consumer.hpp"

namespace moldau::client {

/// The application has chosen the partitions with `assign`.
struct manual_assignment {};

/// Tells the partitions that were added to a topic during a subscription from those that it had before.
struct topic_growth {
  std::size_t old_partitions = 0;
  std::size_t partitions = 0;
  /// It began to match the pattern later. It may be an old topic that the consumer wasn't allowed to see.
  bool may_be_old = false;
  topic_id id;
  /// A re-created topic with this id no longer counts as new.
  topic_id old_id;
  /// By then every added partition has had an owner, and counts as old.
  rt::time_point assigned_by{};
};

/// A member's position in a partition that the group has taken away, and may give back.
struct former_position {
  log_position at;
  topic_id topic;
  /// Identifies the revocation or loss.
  std::uint64_t number = 0;
  /// The membership was lost after records had been read that only the application commits.
  bool has_lost_work = false;
};

/// A consumer's state from its first `subscribe` until `unsubscribe`. It outlives the tasks of its session.
struct group_subscription {
  /// Never null.
  std::shared_ptr<member_session> session;
  /// Sorted. With a pattern, the topics that match it.
  std::vector<std::string> topics;
  std::optional<values::java_pattern> pattern;
  /// Shared with the calls that the listener still has to get.
  std::shared_ptr<rebalance_listener> listener = std::make_shared<rebalance_listener>();

  /// Why the session ended. One poll returns it, and the next one starts the session again.
  std::optional<error> failure;
  bool is_failure_told = false;
  /// Whether partitions were lost since the last assignment, with records that auto commit hadn't committed.
  bool has_lost_uncommitted = false;

  /// Set by `unsubscribe` and `close`: the end of the wait for the last commits. Until the session is stopped, it sends
  /// heartbeats and finishes a round that has begun, but it begins no other.
  std::optional<rt::time_point> leave_by;
  [[nodiscard]] bool is_leaving() const { return leave_by.has_value(); }
  [[nodiscard]] bool is_stopped() const { return session->stopping().stop_requested(); }

  /// Whether the application has polled or dropped a topic. Until then, partitions go without a word to the
  /// listener.
  bool is_in_use = false;
  /// Whether the topics that matched the pattern at first are known.
  bool is_pattern_resolved = false;
  /// The wall time of the subscription to this pattern.
  std::int64_t pattern_since_ms = 0;
  /// These two are kept only with `auto.offset.reset=latest`.
  std::map<std::string, topic_growth> growth;
  std::map<topic_partition, former_position> former_positions;

  bool is_handing_over = false;
  /// From `on_revoked` until their last commit has ended: the partitions that are gone for the application. Sorted.
  std::vector<topic_partition> revoked;

  /// The topics in this member's last JoinGroup.
  std::vector<std::string> joined_topics;
  /// At the leader: the group's topics as they were when it assigned them.
  assignable_topics divided;
  /// Whether this leader has kept partitions back until their owners have given them up.
  bool has_rest = false;
  /// Whether the current round is the one that this leader asked for because nobody had got those partitions.
  bool is_finishing = false;

  /// Whether this static member may have got its predecessor's assignment without a round (KIP-345).
  bool may_have_inherited = false;
  /// The topics' numbers of partitions when the inherited assignment was last checked.
  std::optional<std::map<std::string, std::size_t>> checked_partitions;
};

/// The state after `unsubscribe`. A poll then waits, because the program may subscribe again meanwhile.
struct ended_subscription {};

/// Tasks hold the `group_subscription` that they work for, since a later one may have replaced it when they resume.
using subscription_state =
    std::variant<std::monostate, ended_subscription, manual_assignment, std::shared_ptr<group_subscription>>;

}  // namespace moldau::client
