#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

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
  /// Of the last batch that was read. The next backup checks by it that the log wasn't truncated.
  leader_epoch last_epoch = no_leader_epoch;
  std::vector<piece> pieces;

  friend bool operator==(const saved_partition&, const saved_partition&) = default;
};

struct saved_topic {
  topic_id id;
  std::int16_t replication_factor = 1;
  /// The topic's own settings.
  std::map<std::string, std::string> settings;
  /// The settings that decide which records are kept, also where the broker's defaults gave them.
  std::map<std::string, std::string> retention;
  std::vector<saved_partition> partitions;

  friend bool operator==(const saved_topic&, const saved_topic&) = default;
};

struct saved_group {
  bool is_share_group = false;
  std::map<topic_partition, client::committed_offset> offsets;

  friend bool operator==(const saved_group&, const saved_group&) = default;
};

/// A whole backup. It is written last, so an interrupted backup has none. Its pieces may be those of earlier ones.
struct catalog {
  std::string id;
  std::int64_t began_ms = 0;
  std::string cluster_id;
  /// The topics that were named; empty for a backup of all.
  std::set<std::string> selection;
  std::map<std::string, saved_topic> topics;
  std::map<std::string, saved_group> groups;
  std::vector<client::acl_binding> acls;

  /// A line of JSON, and a line with its checksum.
  [[nodiscard]] std::string encode() const;
  /// Errors: `corrupt_message`, `unsupported_version`.
  [[nodiscard]] static result<catalog> decode(std::string_view content);
  [[nodiscard]] std::vector<piece> pieces() const;
  friend bool operator==(const catalog&, const catalog&) = default;
};

}  // namespace moldau::backup
