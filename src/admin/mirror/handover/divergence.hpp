#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "admin/copy/log/last_batch.hpp"
#include "admin/mirror/site.hpp"

namespace moldau::mirror {

/// A partition at the destination of a rejoin.
struct rejoined_partition {
  topic_partition name;
  copy::log_tail now;
  /// As the promotion recorded it. Beyond that end, each site has its own records.
  copy::log_tail shared = {};
  offset source_end{0};
  bool is_compacted = false;
};

struct divergence {
  /// The destination's committed records from the first difference on, and all from an open transaction on.
  std::int64_t records = 0;
  /// Names the partition, the offset and that count.
  std::string description;
};

/// Finds the offset from which the destination has its own history. Empty if its log is a prefix of the source's.
/// It reads both logs in full only if their newest shared records don't match.
[[nodiscard]] rt::task<result<std::optional<divergence>>> find_divergence(site& source, site& destination,
                                                                          rejoined_partition of);

}  // namespace moldau::mirror
