#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "moldau/client/admin.hpp"

/// The rules for resetting a group's offsets. The calls block.
namespace moldau::operations {

using group_commits = std::map<topic_partition, client::committed_offset>;
using partition_offsets = std::map<topic_partition, offset>;

/// `no_offset` where the group has state for a partition, but no start offset yet.
[[nodiscard]] result<group_commits> share_start_offsets(client::admin& admin, const std::string& id);

/// The partitions that a reset of all topics moves: every partition of each existing topic in which the group has an
/// offset.
[[nodiscard]] result<std::set<topic_partition>> list_group_partitions(client::admin& admin,
                                                                      const group_commits& committed);

struct reset_target {
  enum class kind : std::uint8_t { earliest, latest, time, offset, shift };
  kind to = kind::earliest;
  /// Milliseconds since 1970, an offset, or a distance.
  std::int64_t value = 0;
};

struct reset_offsets {
  /// They lie within the logs. A shift leaves out the partitions without an offset.
  partition_offsets targets;
  partition_offsets starts;
  partition_offsets ends;
};

[[nodiscard]] result<reset_offsets> find_reset_offsets(client::admin& admin, reset_target wanted,
                                                       const std::set<topic_partition>& partitions,
                                                       const group_commits& committed);

/// Whether these are the commits of a Streams application with state.
[[nodiscard]] bool has_streams_state(const group_commits& committed);

struct reset_commits {
  group_commits commits;
  /// Not empty if a Streams application moves back.
  std::string warning = {};
};

/// The commits that move a group to `targets`. A Streams application keeps its metadata, which says which windows have
/// closed, and gets `notes` after it. Where it reads records again, it loses the metadata unless `sets_stream_time`.
[[nodiscard]] reset_commits plan_reset(const std::string& group, const group_commits& committed,
                                       const partition_offsets& targets, const std::string& notes = {},
                                       bool sets_stream_time = false);

}  // namespace moldau::operations
