#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/coord/classic_group.hpp"
#include "server/coord/consumer_api.hpp"
#include "server/coord/record.hpp"

namespace moldau::coord {

/// Numbered as in the records.
enum class member_state : std::int8_t {
  stable = 0,
  unrevoked = 1,   ///< It has partitions to give up, and stays in its epoch until it has.
  unreleased = 2,  ///< It waits for partitions that other members still own.
};

/// Partitions, each with the member epoch at which the member got it (KIP-1251).
using partition_epochs = std::map<topic_id_partition, std::int32_t>;

/// A member's own description: ConsumerGroupMemberMetadataValue.
struct consumer_subscription {
  std::optional<std::string> instance_id = {};
  std::optional<std::string> rack = {};
  std::string client_id = {};
  std::string client_host = {};
  name_set topics = {};
  std::string regex = {};
  std::int32_t rebalance_timeout_ms = -1;
  std::optional<std::string> assignor = {};
  /// Set only for a member that speaks the classic protocol.
  std::vector<member_protocol> classic_protocols = {};
  std::int32_t classic_session_timeout_ms = 0;

  [[nodiscard]] bool is_classic() const { return !classic_protocols.empty(); }
};

/// A member's progress towards its target: ConsumerGroupCurrentMemberAssignmentValue.
struct consumer_assignment {
  std::int32_t epoch = 0;
  std::int32_t previous_epoch = -1;
  member_state state = member_state::stable;
  partition_epochs assigned = {};
  partition_epochs revoking = {};

  friend bool operator==(const consumer_assignment&, const consumer_assignment&) = default;
};

struct consumer_member {
  std::string id;
  consumer_subscription subscription = {};
  consumer_assignment current = {};
};

/// One group of the consumer protocol (KIP-848). Its state changes only by `apply`, live as in a replay.
class consumer_group {
 public:
  using member_map = std::map<std::string, consumer_member, std::less<>>;
  using target_map = std::map<std::string, partition_set, std::less<>>;
  using regex_map = std::map<std::string, name_set, std::less<>>;

  /// Whether keys that begin with this number belong to consumer groups.
  [[nodiscard]] static bool has_record_type(std::int16_t type);

  explicit consumer_group(std::string id) : id_(std::move(id)) {}

  /// Takes in one of the group's records. Errors: it can't be decoded, and nothing has changed.
  result<void> apply(bytes_view key, std::optional<bytes_view> value);
  /// The last value of that key; null if there is none.
  [[nodiscard]] const shared_bytes* stored(bytes_view key) const;
  [[nodiscard]] const auto& records() const { return stored_; }
  [[nodiscard]] bool is_gone() const { return stored_.empty(); }

  [[nodiscard]] const std::string& id() const { return id_; }
  [[nodiscard]] std::int32_t epoch() const { return epoch_; }
  [[nodiscard]] std::int64_t metadata_hash() const { return metadata_hash_; }
  [[nodiscard]] std::int32_t assignment_epoch() const { return assignment_epoch_; }
  /// When the target assignment was computed; 0 if unknown.
  [[nodiscard]] std::int64_t assigned_at_ms() const { return assigned_at_ms_; }
  /// "Empty", "Assigning", "Reconciling" or "Stable".
  [[nodiscard]] std::string_view state() const;
  [[nodiscard]] bool is_stable() const;

  [[nodiscard]] const member_map& members() const { return members_; }
  /// Null if there is none.
  [[nodiscard]] const consumer_member* find(std::string_view member) const;
  [[nodiscard]] const consumer_member* find_static(std::string_view instance) const;
  /// The member that may speak under these ids. Errors: `unknown_member_id`, `fenced_instance_id`.
  [[nodiscard]] result<const consumer_member*> identify(std::string_view member,
                                                        std::optional<std::string_view> instance) const;

  [[nodiscard]] const target_map& targets() const { return targets_; }
  [[nodiscard]] const partition_set& target_of(std::string_view member) const;
  /// Whether a member has the partition, or has yet to give it up.
  [[nodiscard]] bool is_owned(const topic_id_partition& partition) const { return owners_.contains(partition); }
  /// The assignor that most members ask for.
  [[nodiscard]] std::optional<std::string_view> preferred_assignor() const;

  /// Each regular expression with the topics that it matched.
  [[nodiscard]] const regex_map& regexes() const { return regexes_; }
  [[nodiscard]] const name_set& topics_matching(std::string_view regex) const;
  [[nodiscard]] bool is_regex_used(std::string_view regex) const { return regex_users_.contains(regex); }
  /// By name or by regular expression.
  [[nodiscard]] name_set subscribed_topics() const;
  [[nodiscard]] bool is_subscribed_to(std::string_view topic) const { return topic_users_.contains(topic); }

  /// The versions of the `topic_catalog` at which the metadata hash and each regular expression were last checked. Not
  /// stored: a new coordinator checks again.
  struct catalog_checks {
    std::uint64_t topics_version = 0;
    std::map<std::string, std::uint64_t, std::less<>> names_versions = {};
  };
  [[nodiscard]] catalog_checks& checks() { return checks_; }

 private:
  using name_counts = std::map<std::string, std::size_t, std::less<>>;

  result<void> apply_part(std::int16_t type, std::string_view name, std::optional<bytes_view> value);
  consumer_member& find_or_add(std::string_view member);
  void set_subscription(consumer_member& member, consumer_subscription next);
  void set_current(consumer_member& member, consumer_assignment next);
  void set_regex(std::string_view regex, std::optional<name_set> topics);
  void erase_member(std::string_view member);

  std::string id_;
  std::map<std::string, shared_bytes, std::less<>> stored_;
  /// Both epochs begin at 1, because a member epoch of 0 asks to join.
  std::int32_t epoch_ = 1;
  std::int32_t assignment_epoch_ = 1;
  std::int64_t metadata_hash_ = 0;
  std::int64_t assigned_at_ms_ = 0;
  member_map members_;
  target_map targets_;
  regex_map regexes_;
  /// Instance id and member id. This and `owners_` allow two claims, which the replay of a compacted log may pass.
  std::set<std::pair<std::string, std::string>> instances_;
  std::map<topic_id_partition, std::size_t> owners_;
  name_counts topic_users_;
  name_counts regex_users_;
  catalog_checks checks_;
};

}  // namespace moldau::coord
