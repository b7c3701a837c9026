#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "admin/copy/log/batches.hpp"
#include "moldau/client/admin.hpp"

/// Backups of a cluster in an object store. docs/internals/tiered-storage.md has the format.
namespace moldau::backup {

/// One object with batches, in the format of a segment.
struct piece {
  std::string key;
  offset base{0};
  offset end{0};
  std::uint64_t size_bytes = 0;
  std::uint64_t records = 0;
  std::int64_t max_timestamp_ms = -1;
  std::uint32_t crc = 0;

  friend bool operator==(const piece&, const piece&) = default;
};

struct saved_partition {
  offset start{0};
  /// The last stable offset.
  offset end{0};
  /// Both are of the last batch that was read. The next backup shares the pieces only if the log still has that batch.
  leader_epoch last_epoch = no_leader_epoch;
  std::optional<copy::batch_mark> last_batch;
  std::vector<piece> pieces;
  /// The log had a batch for every offset. Otherwise it may have had records that its broker didn't serve.
  bool is_gapless = false;

  friend bool operator==(const saved_partition&, const saved_partition&) = default;
};

struct saved_topic {
  topic_id id;
  std::int16_t replication_factor = 1;
  /// The topic's own settings.
  std::map<std::string, std::string> settings;
  /// The settings that decide which records are taken and kept, also where the broker's defaults gave them.
  std::map<std::string, std::string> retention;
  std::vector<saved_partition> partitions;
  /// The topics that this one was copied from (config/topic_origin.hpp).
  std::vector<topic_id> ancestors = {};

  /// Whether `cleanup.policy` has this word.
  [[nodiscard]] bool has_policy(std::string_view policy) const;
  [[nodiscard]] bool is_tiered() const;
  friend bool operator==(const saved_topic&, const saved_topic&) = default;
};

struct saved_group {
  bool is_share_group = false;
  /// The topics that the group reads, also those in which it has no offset yet.
  std::set<std::string> topics;
  std::map<topic_partition, client::committed_offset> offsets;

  void remove_topic(const std::string& name);
  friend bool operator==(const saved_group&, const saved_group&) = default;
};

/// A whole backup. It is written last, so an interrupted backup has none. Its pieces may be those of earlier ones.
struct catalog {
  std::string id;
  std::int64_t began_ms = 0;
  std::string cluster_id;
  /// The topics that were named; empty for a backup of all.
  std::set<std::string> selection;
  /// The patterns of the topics that were left out.
  std::set<std::string> excluded;
  std::map<std::string, saved_topic> topics;
  std::map<std::string, saved_group> groups;
  std::vector<client::acl_binding> acls;
  std::map<std::string, std::map<std::string, std::string>> group_settings;
  std::map<client::quota_entity, client::quota_values> quotas;
  /// The brokers' `moldau.topic.rules.*`.
  std::map<std::string, std::string> topic_rules;
  /// The SCRAM users with their mechanisms. No cluster gives out their keys.
  std::map<std::string, std::string> users;
  /// The things that the cluster had and the backup lacks, in words.
  std::vector<std::string> left_out;
  /// The settings that topics had from the brokers, apart from those in `saved_topic::retention`.
  std::map<std::string, std::string> topic_defaults = {};

  /// A line of JSON, and a line with its checksum.
  [[nodiscard]] std::string encode() const;
  /// The result's ranges ascend, and its groups name only its own partitions.
  /// Errors: `corrupt_message`, `unsupported_version`.
  [[nodiscard]] static result<catalog> decode(std::string_view content);
  [[nodiscard]] std::vector<piece> pieces() const;
  /// Backups with the same choice of topics replace each other.
  [[nodiscard]] std::pair<std::set<std::string>, std::set<std::string>> choice() const { return {selection, excluded}; }
  [[nodiscard]] bool has_partition(const topic_partition& of) const;
  /// The catalog must have it.
  [[nodiscard]] saved_partition& partition(const topic_partition& of);
  [[nodiscard]] const saved_partition& partition(const topic_partition& of) const;
  friend bool operator==(const catalog&, const catalog&) = default;
};

/// In `left_out`, of a backup that says nothing about the cluster's ACLs.
inline constexpr std::string_view acls_left_out = "the ACLs (--no-acls)";
/// Whether a line of `left_out` is about records that the backup should have had.
[[nodiscard]] inline bool is_about_records(std::string_view left_out) {
  return left_out.starts_with("the records ");
}

[[nodiscard]] std::vector<topic_partition> partitions_of(const std::map<std::string, saved_topic>& topics);

}  // namespace moldau::backup
