#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/coord/consumer_api.hpp"
#include "server/coord/record.hpp"

namespace moldau::coord {

struct share_subscription {
  std::optional<std::string> rack;
  std::string client_id;
  std::string client_host;
  name_set topics;

  friend bool operator==(const share_subscription&, const share_subscription&) = default;
};

struct share_member {
  share_subscription subscription;
  std::int32_t epoch = 0;
  std::int32_t previous_epoch = -1;
  partition_set assigned;
};

/// The partitions for which a group has state in the share coordinators, or may have.
struct stored_partitions {
  struct topic {
    std::string name;
    std::set<partition_id> partitions = {};

    friend bool operator==(const topic&, const topic&) = default;
  };
  using topics = std::map<topic_id, topic>;

  topics initializing;
  /// Only these are assigned.
  topics initialized;
  /// Whole topics, without a list of partitions.
  topics deleting;

  [[nodiscard]] bool empty() const { return initializing.empty() && initialized.empty() && deleting.empty(); }
  friend bool operator==(const stored_partitions&, const stored_partitions&) = default;
};

using share_targets = std::map<std::string, partition_set, std::less<>>;

/// A share group (KIP-932). Its stored fields change only by `apply`, live as in a replay.
struct share_group {
  [[nodiscard]] static bool has_record_type(std::int16_t type);

  /// `key` begins with its type. Errors: `malformed`.
  [[nodiscard]] result<void> apply(bytes_view key, std::optional<bytes_view> value);
  [[nodiscard]] std::string_view state() const { return members.empty() ? "Empty" : "Stable"; }
  /// The topics of all members but one.
  [[nodiscard]] name_set subscribed_topics(std::string_view except = {}) const;

  [[nodiscard]] record epoch_record(std::int64_t hash) const;
  [[nodiscard]] record subscription_record(std::string_view member, const share_subscription& subscription) const;
  [[nodiscard]] record assignment_record(std::string_view member, const partition_set& assigned) const;
  [[nodiscard]] record stored_record(const stored_partitions& next) const;
  /// For the targets that differ from the present ones.
  [[nodiscard]] std::vector<record> target_records(const share_targets& next, std::int64_t wall_ms) const;
  /// Both in the order that Kafka's replay demands.
  [[nodiscard]] std::vector<record> member_tombstones(std::string_view member) const;
  [[nodiscard]] std::vector<record> tombstones() const;

  std::string id;
  /// Both epochs begin at 1, because a member epoch of 0 asks to join.
  std::int32_t epoch = 1;
  std::int64_t metadata_hash = 0;
  std::int32_t assignment_epoch = 1;
  std::int64_t assigned_at_ms = 0;
  std::map<std::string, share_member, std::less<>> members = {};
  share_targets targets = {};
  stored_partitions stored = {};
  bool is_gone = false;

  // Not stored.
  /// The `topics_version` for which a heartbeat found nothing to do; 0 after any record.
  std::uint64_t settled_version = 0;
  /// A `share_work` is under way until then, at most.
  std::int64_t working_until_ms = INT64_MIN;
  std::int64_t retry_work_at_ms = INT64_MIN;
};

}  // namespace moldau::coord
