#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "moldau/client/admin.hpp"
#include "moldau/client/share_consumer.hpp"

namespace moldau::cli {

/// Reports jobs that were deleted before a share group had finished them. A member isn't told of those, so this
/// compares the group's start offsets with the logs' starts.
class share_skip_watch {
 public:
  share_skip_watch(client::admin& admin, std::string group, std::vector<std::string> topics);

  /// Call it before the member joins. It finds the jobs that `share.auto.offset.reset=latest` would skip, which `check`
  /// reports.
  void check_new_partitions();
  /// Call it before each poll, because a fetch moves the group's start past deleted jobs. It does its work at first,
  /// and then every few seconds. Failed requests are ignored: the consumer reports an outage.
  void check();
  /// The group's stored start may still lag behind this record.
  void mark_printed(const client::share_record& record);

 private:
  result<void> compare_starts();
  result<std::vector<topic_partition>> list_new_partitions();
  result<void> find_backlogs();
  result<void> note_skipped_backlogs();

  client::admin& admin_;
  std::string group_;
  std::vector<std::string> topics_;
  /// The offsets below these are printed or reported.
  std::map<topic_partition, offset> known_ends_;
  /// The ends of the partitions that have jobs and are new to the group, until its setting is known.
  std::map<topic_partition, offset> backlog_ends_;
  std::int64_t due_ns_ = 0;
};

}  // namespace moldau::cli
