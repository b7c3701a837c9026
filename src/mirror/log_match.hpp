#pragma once

#include <cstddef>
#include <functional>
#include <optional>

#include "mirror/site.hpp"
#include "moldau/core/record.hpp"

namespace moldau::mirror {

/// A committed record, by hashes.
struct record_digest {
  offset at{0};
  std::optional<std::size_t> key = {};
  /// Of the timestamp, the key, the value and the headers.
  std::size_t content = 0;
  bool is_tombstone = false;

  [[nodiscard]] static record_digest of(const record_view& record);
};

/// Offsets of a partition that both sites have reached.
struct matched_range {
  topic_partition of;
  /// It is raised to the later of the logs' starts.
  offset from{0};
  offset end{0};
  /// A record may then be missing from either log.
  bool is_compacted = false;
  /// Otherwise the visitor sees the whole range.
  bool stops_at_difference = true;
};

struct log_match {
  /// The first offset with different records. Without compaction, also one that has a record in only one log.
  std::optional<offset> differs_at;
  /// Behind the newest record that both logs have, up to which they share their history; 0 if there is none.
  offset confirmed_end{0};
  /// The first offset from `confirmed_end` on that has a record in only one log, or that wasn't compared.
  std::optional<offset> unconfirmed_from;
};

/// Takes the records at one offset. One of the two may be null.
using match_visitor = std::function<void(const record_digest* original, const record_digest* copy)>;

/// Reads the range from both logs in step, up to the first difference. It holds one fetch of each in memory.
/// Errors: `offset_not_available` if a log's committed records don't reach the end; those of `scan_records`.
[[nodiscard]] rt::task<result<log_match>> match_logs(site& source, site& destination, matched_range range,
                                                     match_visitor visit = {});

}  // namespace moldau::mirror
