#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "moldau/core/bytes.hpp"
#include "server/coord/consumer_api.hpp"
#include "server/coord/streams/streams_tasks.hpp"
#include "server/coord/streams/topology_plan.hpp"

namespace moldau::coord {

/// An instance's `application.server`, where it answers interactive queries.
struct user_endpoint {
  std::string host;
  std::uint16_t port = 0;
  friend auto operator<=>(const user_endpoint&, const user_endpoint&) = default;
};

/// A member's description of itself.
struct streams_member_metadata {
  std::optional<std::string> instance_id;
  std::optional<std::string> rack;
  std::string client_id;
  std::string client_host;
  std::int32_t rebalance_timeout_ms = -1;
  std::int32_t topology_epoch = -1;
  std::string process_id;
  std::optional<user_endpoint> endpoint;
  text_map tags;
  friend bool operator==(const streams_member_metadata&, const streams_member_metadata&) = default;
};

/// A member's progress towards its target.
struct streams_assignment {
  std::int32_t epoch = 0;
  std::int32_t previous_epoch = 0;
  task_epochs assigned = {};
  /// It has been told to give these up, and hasn't confirmed that yet.
  task_epochs revoking = {};
  /// Its target has tasks that others must release first.
  bool is_waiting = false;

  [[nodiscard]] bool has_reached(std::int32_t target_epoch) const {
    return epoch == target_epoch && revoking.empty() && !is_waiting;
  }
  /// A static member has stopped, and its tasks wait for it until its session ends.
  [[nodiscard]] bool is_away() const { return epoch == static_leave_epoch; }
  [[nodiscard]] bool holds(const streams_task& task) const {
    return assigned.contains(task) || revoking.contains(task);
  }
  friend bool operator==(const streams_assignment&, const streams_assignment&) = default;
};

struct streams_member {
  streams_member_metadata metadata;
  streams_assignment current;
  friend bool operator==(const streams_member&, const streams_member&) = default;
};

/// The group's epoch, and the inputs whose change raises it.
struct streams_epoch {
  std::int32_t value = 1;
  std::int64_t metadata_hash = 0;
  /// The topology's epoch if all its topics are in order, otherwise -1.
  std::int32_t validated_topology_epoch = -1;
  std::int32_t standbys = -1;
  friend bool operator==(const streams_epoch&, const streams_epoch&) = default;
};

/// All that a streams group's records say.
struct streams_state {
  streams_epoch epoch;
  std::int32_t target_epoch = 1;
  /// When the target was computed; 0 if that isn't known.
  std::int64_t target_wall_ms = 0;
  std::optional<streams_topology> topology;
  std::map<std::string, streams_member, std::less<>> members;
  std::map<std::string, task_set, std::less<>> targets;

  /// "Empty", "NotReady", "Assigning", "Reconciling" or "Stable".
  [[nodiscard]] std::string_view name() const;
  [[nodiscard]] const task_set& target_of(std::string_view member) const;
  friend bool operator==(const streams_state&, const streams_state&) = default;
};

/// A streams group (KIP-1071). Its stored state changes only by applying Kafka's records, live as in a replay.
class streams_group {
 public:
  /// State that isn't stored, so that a new coordinator begins without it.
  struct transient_state {
    /// For the stored topology, as of `topic_catalog::topics_version`.
    std::shared_ptr<const topology_plan> plan;
    std::uint64_t plan_version = 0;
    std::int64_t metadata_hash = 0;
    /// The members whose last report of their tasks equals their assignment.
    name_set confirmed_members;
    /// The member that asked all instances to stop. Forgotten when all have stopped.
    std::optional<std::string> shutdown_requester;
  };

  [[nodiscard]] static bool has_record_type(std::int16_t type);
  explicit streams_group(std::string id) : id_(std::move(id)) {}

  /// Takes in one of its records; `key` begins with the type. Errors: the record can't be read, and is ignored.
  [[nodiscard]] result<void> apply(bytes_view key, std::optional<bytes_view> value, offset at);
  /// No record is left.
  [[nodiscard]] bool is_gone() const;

  [[nodiscard]] const std::string& id() const { return id_; }
  [[nodiscard]] const streams_state& state() const { return state_; }
  [[nodiscard]] transient_state& transient() { return transient_; }
  [[nodiscard]] bool is_empty() const { return state_.members.empty(); }
  [[nodiscard]] const streams_member* find(std::string_view member) const;
  /// The id of the static member with this `group.instance.id`, or null.
  [[nodiscard]] const std::string* find_instance(std::string_view instance_id) const;
  /// The members that have the task in that role, or have yet to give it up.
  [[nodiscard]] const name_set& holders_of(const streams_task& task) const;
  /// Whether it has members, and they read the topic.
  [[nodiscard]] bool is_subscribed_to(std::string_view topic) const;
  /// Whether the member has had the partition's active task ever since `epoch`.
  [[nodiscard]] bool has_owned(const streams_member& member, std::string_view topic, partition_id partition,
                               std::int32_t epoch) const;
  /// Changes with each record, and is the same on every coordinator. 0 if no member has an endpoint.
  [[nodiscard]] std::int32_t endpoints_epoch() const;

 private:
  result<void> apply_topology(std::optional<bytes_view> value);
  void set_current(const std::string& member, streams_assignment current);
  void set_metadata(const std::string& member, streams_member_metadata metadata);
  void erase_member(const std::string& member);

  std::string id_;
  streams_state state_;
  transient_state transient_;
  std::map<streams_task, name_set> holders_;
  /// The id of the subtopology that reads each topic.
  text_map readers_;
  /// The member id of each instance id.
  text_map instances_;
  /// The members that have a record of their metadata. In a compacted log it may follow their assignment.
  name_set described_members_;
  bool has_epoch_record_ = false;
  bool has_target_record_ = false;
  offset last_record_{0};
};

}  // namespace moldau::coord
