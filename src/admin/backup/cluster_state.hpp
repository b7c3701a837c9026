#pragma once

#include <map>
#include <set>
#include <string>

#include "admin/backup/workers.hpp"
#include "admin/copy/scope.hpp"

namespace moldau::backup {

/// A cluster's topics and groups at one time. The partitions have their ranges, and no pieces.
struct cluster_state {
  std::map<std::string, saved_topic> topics;
  std::map<std::string, saved_group> groups;
  /// As backup/position_topics.hpp says. Their ends must not move.
  std::set<std::string> position_topics;
  /// As in `catalog`.
  std::map<std::string, std::string> topic_defaults;
  /// The leader epoch in which each partition's end was read.
  std::map<topic_partition, leader_epoch> epochs;
  /// From before the ends were read.
  std::int64_t read_ms = 0;
  /// For the user, if this state becomes the backup.
  std::vector<std::string> notes;
  /// For the catalog's `left_out`.
  std::vector<std::string> left_out;
};

/// Reads the groups' offsets and the ends of the positions' topics first, so that neither is ahead of the records.
/// Errors: `unknown_topic_or_partition` if a topic is deleted meanwhile, or the brokers disagree about one; a partition
/// or a coordinator is offline; `timed_out` if a hanging transaction hides records that positions may stand for.
[[nodiscard]] result<cluster_state> read_cluster_state(const surroundings& with, const copy::name_filter& chosen,
                                                       std::int64_t transaction_wait_ms);

}  // namespace moldau::backup
