#pragma once

#include <map>
#include <string>

#include "server/tiering/core_context.hpp"

namespace moldau::tiering {

/// Finds uploads of partitions that aren't tiered. They remain if the metadata is rolled back to before tiering was
/// turned on. A rollback needs a restart, so each partition is searched once, when this process first leads it.
class untiered_uploads {
 public:
  explicit untiered_uploads(core_context& core) : core_(core) {}

  /// Call it when the partition's state changes, and in each round.
  void update(const replica::partition& partition);
  void forget_removed_partitions();
  /// Whether the store has records below the partition's start, which it would serve if it were tiered.
  [[nodiscard]] bool exist_for(const replica::partition& partition) const;
  /// Until then, `exist_for` is false.
  [[nodiscard]] bool is_searched(const replica::partition& partition) const {
    return has_uploads_.contains(partition.id());
  }

 private:
  rt::task<void> search();

  core_context& core_;
  /// The partitions that were searched. Those with uploads are searched again, since an operator may remove them.
  std::map<topic_id_partition, bool> has_uploads_;
  std::map<topic_id_partition, std::string> due_folders_;
  bool is_searching_ = false;
};

}  // namespace moldau::tiering
