#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "mirror/history.hpp"
#include "moldau/client/access.hpp"
#include "moldau/core/result.hpp"

namespace moldau::mirror {

/// The things that a mirror copies. Without names and patterns, it takes all topics.
struct scope {
  std::vector<std::string> topics = {};
  std::vector<std::string> patterns = {};
  std::vector<std::string> excluded = {};
  bool has_groups = true;
  bool has_acls = true;
  /// Patterns. Without any that choose, it takes all groups.
  std::vector<std::string> groups = {};
  std::vector<std::string> excluded_groups = {};
  /// Patterns of principals whose grants are left out. Their denials are copied.
  std::vector<std::string> excluded_principals = {};
};

/// The mirror from one source cluster. Times are milliseconds since 1970, or -1 for never.
struct link_record {
  /// The token of the process that started last.
  std::string owner;
  scope copied;
  /// All topics were promoted, so no mirror may start.
  bool is_promoted = false;
  std::int64_t reported_ms = -1;
  /// When the groups' offsets that the destination has were read at the source.
  std::int64_t offsets_ms = -1;
  /// By subject: "topic orders", "topics", "groups", "ACLs".
  std::map<std::string, std::string> problems;
  /// The groups that are in use at the destination, and keep their own offsets.
  std::set<std::string> kept_groups;
  std::int64_t report_interval_ms = 0;
  /// Grants that the destination revoked after a promotion of all topics. A later mirror doesn't create them again.
  std::set<client::acl_binding> withdrawn_acls = {};
  /// Blocked partitions, such as "orders-0", whose last records the copied offsets haven't waited for.
  std::set<std::string> passed_partitions = {};

  /// A warning if there are such partitions.
  [[nodiscard]] std::optional<std::string> describe_passed_partitions() const;
};

struct partition_progress {
  offset end{0};
  /// The source's high watermark, as last seen.
  offset source_end = no_offset;
  /// The copy has all records that the source had at this time.
  std::int64_t caught_up_ms = -1;
  /// The source may have removed tombstones before they were copied.
  bool needs_key_check = false;
  /// For good, since the evidence of another history may not last.
  bool is_stopped = false;
  std::string problem;
  /// It was stopped only by `strict.history`, and goes on without that.
  bool is_unconfirmed = false;

  friend bool operator==(const partition_progress&, const partition_progress&) = default;
};

struct topic_progress {
  /// The copy's.
  topic_id id;
  std::vector<partition_progress> partitions;

  friend bool operator==(const topic_progress&, const topic_progress&) = default;
};

/// Keeps mirrors away from a promoted topic, and says up to where it shares its source's history.
struct promotion {
  std::string source_cluster;
  topic_id source_topic;
  topic_id id;
  std::int64_t time_ms = -1;
  /// The end is `no_offset` if the partition was offline.
  std::vector<log_tail> partitions;
  /// The promotion appends the record of `reserve_schema_ids` at that end.
  bool reserves_schema_ids = false;
};

/// The offsets that the mirror has recently given a group in one topic. Any other offset is the group's own.
struct written_offsets {
  std::int64_t time_ms = -1;
  std::map<std::int32_t, std::vector<offset>> by_partition;
};

/// How the destination stored a topic before a rejoin. A smaller source can't tell, so the copy keeps these.
struct topic_layout {
  std::string source_cluster;
  std::size_t replicas = 0;
  /// Its own `min.insync.replicas`, and its settings for tiered storage.
  std::map<std::string, std::string> settings = {};
};

/// The content of the state topic.
struct stored_state {
  /// By source cluster.
  std::map<std::string, link_record> links;
  std::map<std::string, std::set<client::acl_binding>> copied_acls;
  /// By topic.
  std::map<std::string, topic_progress> topics;
  std::map<std::string, promotion> promotions;
  std::map<std::string, topic_layout> layouts;
  /// By `group_key`.
  std::map<std::string, written_offsets> groups;

  /// Takes one record in, and ignores unknown kinds. Errors: `corrupt_message`.
  [[nodiscard]] result<void> apply(std::string_view key, std::optional<std::string_view> value);
  /// Null unless the record is about the topic with this id.
  [[nodiscard]] const topic_progress* find_progress(const std::string& topic, topic_id id) const;
  [[nodiscard]] bool is_promoted(const std::string& topic, const std::string& source_cluster) const;
  /// Null unless a rejoin to that cluster has recorded one.
  [[nodiscard]] const topic_layout* find_layout(const std::string& topic, const std::string& source_cluster) const;
};

[[nodiscard]] inline std::string group_key(const std::string& topic, const std::string& group) {
  return topic + "/" + group;
}

/// Records for the state topic, which are written all or not at all.
struct state_changes {
  std::map<std::string, std::optional<std::string>> records;

  void set_link(const std::string& source_cluster, const link_record& value);
  void set_acls(const std::string& source_cluster, const std::set<client::acl_binding>& value);
  void set_progress(const std::string& topic, const topic_progress& value);
  void set_promotion(const std::string& topic, const std::optional<promotion>& value);
  void set_layout(const std::string& topic, const std::optional<topic_layout>& value);
  void set_group(const std::string& key, const std::optional<written_offsets>& value);
};

}  // namespace moldau::mirror
