#pragma once

#include <cstdint>

#include "backup/workers.hpp"

/// Counts committed records in a log and in its copy. A copy with fewer has a hole. A batch counts in full if any of
/// its offsets is from `start` to before `end`.
namespace moldau::backup {

/// Reads the pieces in that range, so it fails if one is missing or damaged.
[[nodiscard]] result<std::uint64_t> count_saved_records(archive& store, const saved_partition& saved, offset start,
                                                        offset end);

struct log_count {
  std::uint64_t records = 0;
  bool has_gap = false;
};

/// Errors: `offset_out_of_range` if the log lacks a part of the range.
[[nodiscard]] result<log_count> count_log_records(batch_client& cluster, const topic_partition& of, offset start,
                                                  offset end, topic_id topic = {});

}  // namespace moldau::backup
