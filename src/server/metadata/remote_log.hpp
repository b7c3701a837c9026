#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/topic_partition.hpp"

/// The metadata of tiered storage. docs/internals/tiered-storage.md has the formats and the rules.
namespace moldau::metadata {

/// The type of moldau's own metadata record. It is written only when every node has `tiering_feature`.
inline constexpr std::uint32_t remote_log_record_type = 0x6d6f;
/// The tagged field of AlterPartition that holds a leader's `remote_change`. The response repeats the tag.
inline constexpr std::uint32_t remote_change_tag = 0x6d6f6c;
/// A node with tiered storage lists this among the features of its registration.
inline constexpr std::string_view tiering_feature = "moldau.tiering.version";

/// One uploaded and verified segment.
struct remote_segment {
  /// The partition's `next_number` during the upload. With `attempt`, it names the objects' folder.
  std::int64_t number = 0;
  std::uint64_t attempt = 0;
  offset base{0};
  offset end{0};
  std::uint32_t size_bytes = 0;
  std::int64_t max_timestamp_ms = -1;
  /// Retention counts from here: the largest timestamp, or the file's time if the records have none or arrived expired.
  std::int64_t newest_ms = -1;
  /// The lowest first offset of the transactions that are aborted by a marker in this segment.
  offset aborted_from{std::numeric_limits<std::int64_t>::max()};
  std::uint32_t manifest_bytes = 0;
  std::uint32_t manifest_crc = 0;

  friend bool operator==(const remote_segment&, const remote_segment&) = default;
};

struct remote_epoch {
  leader_epoch epoch{0};
  offset start{0};

  friend bool operator==(const remote_epoch&, const remote_epoch&) = default;
};

/// The part of a partition that is in the object store. It holds committed records only, and is never truncated.
struct remote_log {
  /// The partition's records below this offset are deleted, on all tiers.
  offset start{0};
  /// Only an upload with this number can be added. Objects with a lower one are garbage unless they are listed.
  std::int64_t next_number = 0;
  /// Ascending, without overlaps.
  std::vector<remote_segment> segments;
  std::vector<remote_epoch> epochs;

  [[nodiscard]] offset end() const { return segments.empty() ? start : segments.back().end; }
  /// The first segment that ends above `at`, or the end of `segments`.
  [[nodiscard]] std::vector<remote_segment>::const_iterator find(offset at) const;
  friend bool operator==(const remote_log&, const remote_log&) = default;
};

/// The remote logs of a topic. The entry outlives the topic until its objects are deleted.
struct remote_topic {
  std::string name;
  std::map<partition_id, std::shared_ptr<const remote_log>> partitions;

  friend bool operator==(const remote_topic& a, const remote_topic& b);
};

/// A leader's request, and the record that the controller makes of it.
struct remote_change {
  enum class kind : std::int8_t {
    /// Raises `start` and `next_number`, and appends `segments` and `epochs`.
    extend = 0,
    /// Drops all segments, because tiering was switched off.
    clear = 1,
    /// Drops the entry of a deleted topic, whose objects are gone.
    forget = 2,
  };

  kind what = kind::extend;
  topic_id_partition id;
  std::string topic;
  leader_epoch current_epoch = no_leader_epoch;
  offset start{0};
  std::int64_t next_number = 0;
  std::vector<remote_segment> segments;
  std::vector<remote_epoch> epochs;
};

/// The whole record, with frame, type and version.
[[nodiscard]] shared_bytes encode_remote_change(const remote_change& change);
/// Errors: `malformed`, `unsupported_version`.
[[nodiscard]] result<remote_change> decode_remote_change(bytes_view record);

class image;
/// Errors: `malformed` if the segments overlap.
[[nodiscard]] result<void> apply_remote_change(image& to, const remote_change& change);
/// Drops the segments of a topic that has been deleted. Its entry stays.
void orphan_remote_topic(image& in, const topic_id& id);
/// Appends the records that a snapshot needs.
void write_remote_logs(const image& from, std::vector<shared_bytes>& out);

}  // namespace moldau::metadata
