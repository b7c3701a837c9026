#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "admin/copy/ledger.hpp"
#include "admin/copy/log/last_batch.hpp"
#include "admin/copy/scope.hpp"
#include "moldau/client/access.hpp"
#include "moldau/core/result.hpp"

namespace moldau::mirror {

using copy::acl_set;
using copy::copied_settings;
using copy::fingerprint;
using copy::history;
using copy::log_tail;
using copy::name_filter;
using copy::scope;
using copy::topic_layout;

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
  /// ACLs that only the destination had when the state topic was lost. Each is its own, or a missed revocation.
  std::set<client::acl_binding> unexplained_acls = {};
  /// Blocked partitions, such as "orders-0", that may hold results which the copied offsets haven't waited for.
  std::set<std::string> passed_partitions = {};
  /// A rejoin has created this link by turning another one around. Its mirrors inherit that one's filters.
  bool is_way_back = false;
  scope inherited = {};
  /// About the schemas that the copy leaves out, for a promotion without the source.
  std::vector<std::string> schema_warnings = {};

  /// A warning if there are such partitions.
  [[nodiscard]] std::optional<std::string> describe_passed_partitions() const;
  [[nodiscard]] std::optional<std::string> describe_unexplained_acls() const;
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
  /// It has the positions of Connect's sources, so it is copied only as far as checkpoints allow.
  bool holds_positions = false;
  /// The batches below came from another topic than the present source, so their leader epochs say nothing about it.
  offset foreign_end{0};

  friend bool operator==(const partition_progress&, const partition_progress&) = default;
};

struct topic_progress {
  /// The copy's.
  topic_id id;
  std::vector<partition_progress> partitions;
  /// The source's, for one that is rebuilt. Its `min.insync.replicas` is empty unless the topic sets it.
  std::size_t source_replicas = 0;
  std::string source_minimum = {};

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
  /// The groups that read the copy before, with their own offsets. Only if `knows_own_groups`.
  std::set<std::string> own_groups = {};
  bool knows_own_groups = false;
};

/// A group's last offset whose results are all copied, wherever the group writes them.
struct safe_offset {
  /// `no_offset` if the group had none.
  offset position = no_offset;
  std::string metadata = {};
};

/// The offsets that the mirror has recently given a group in one topic. Any other offset is the group's own.
struct written_offsets {
  std::int64_t time_ms = -1;
  std::map<std::int32_t, std::vector<offset>> by_partition;
  /// Only for the partitions whose offset has passed a blocked partition's records.
  std::map<std::int32_t, safe_offset> safe = {};
};

/// The content of the state topic.
struct stored_state {
  /// By source cluster.
  std::map<std::string, link_record> links;
  std::map<std::string, std::set<client::acl_binding>> copied_acls;
  /// Those of the copied ACLs that promotions have left to the destination, apart from the ones for single topics.
  std::map<std::string, std::set<client::acl_binding>> handed_over_acls;
  /// By topic.
  std::map<std::string, topic_progress> topics;
  std::map<std::string, promotion> promotions;
  std::map<std::string, topic_layout> layouts;
  /// By `group_key`.
  std::map<std::string, written_offsets> groups;
  /// By `group_key` of the source cluster and the group.
  std::map<std::string, copied_settings> group_settings;

  /// Takes one record in, and ignores unknown kinds. Errors: `corrupt_message`.
  [[nodiscard]] result<void> apply(std::string_view key, std::optional<std::string_view> value);
  /// Null unless the record is about the topic with this id.
  [[nodiscard]] const topic_progress* find_progress(const std::string& topic, topic_id id) const;
  [[nodiscard]] bool is_promoted(const std::string& topic, const std::string& source_cluster) const;
  /// By group.
  [[nodiscard]] std::map<std::string, copied_settings> find_group_settings(const std::string& source_cluster) const;
  /// Without the copies and leftovers, which only the clusters' topics tell.
  [[nodiscard]] copy::ledger make_ledger(const std::string& source_cluster) const;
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
  void set_handed_over_acls(const std::string& source_cluster, const std::set<client::acl_binding>& value);
  void set_progress(const std::string& topic, const topic_progress& value);
  void set_promotion(const std::string& topic, const std::optional<promotion>& value);
  void set_layout(const std::string& topic, const std::optional<topic_layout>& value);
  void set_group(const std::string& key, const std::optional<written_offsets>& value);
  /// Without names, it removes the record.
  void set_group_settings(const std::string& source_cluster, const std::string& group, const copied_settings& value);
};

}  // namespace moldau::mirror
