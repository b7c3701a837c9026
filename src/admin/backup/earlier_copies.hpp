#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "admin/backup/partition_copy.hpp"

namespace moldau::backup {

/// The work of earlier runs that a new backup may build on. `copy_partition` still checks each against the log.
struct earlier_copies {
  std::map<topic_partition, partition_copy> partitions;
  /// The topics of the previous backup.
  std::set<std::string> topics;
  bool has_same_choice = false;
  /// The ids of the checkpoints that the new backup makes obsolete.
  std::vector<std::string> checkpoints;
};

/// `next` has the new backup's id, cluster id and choice of topics. With `is_full`, nothing is taken from a finished
/// backup. Errors: `inconsistent_cluster_id`; `invalid_argument` if the newest backup is from the future.
[[nodiscard]] result<earlier_copies> find_earlier_copies(const surroundings& with, const catalog& next, bool is_full);

/// The lower of `known` and the topic's `delete.retention.ms`, which counts only if the topic is compacted.
[[nodiscard]] std::optional<std::int64_t> shortest_tombstone_retention(const saved_topic& of,
                                                                       std::optional<std::int64_t> known = {});

}  // namespace moldau::backup
