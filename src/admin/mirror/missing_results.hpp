#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "admin/mirror/records/partition_copy.hpp"
#include "admin/mirror/waiting_groups.hpp"

namespace moldau::mirror {

/// Nothing tells which groups write to a partition. So any committed record that a blocked partition holds back may be
/// a result of any group, and the offsets that pass it aren't safe to resume from after a disaster.
class missing_results {
 public:
  using copy_list = std::vector<std::shared_ptr<partition_copy>>;

  explicit missing_results(site& source) : source_(source) {}

  /// Leaves out the partitions that provably hold back only open and aborted transactions. `unfinished` must have been
  /// described after the groups' offsets were read.
  [[nodiscard]] rt::task<copy_list> find_holders(copy_list blocked, const transaction_list& unfinished);
  /// Call it for each checkpoint, with its holders.
  [[nodiscard]] result_coverage add_checkpoint(const group_snapshot& groups, const copy_list& holders);

 private:
  /// The source's batches behind a copy's end, as far as they have been read.
  struct held_batches {
    offset from = no_offset;
    offset next = no_offset;
    std::set<producer_id> open_producers = {};
    bool has_committed_records = false;
  };
  /// Offsets that are safe once these copies have reached these ends.
  struct pending_checkpoint {
    std::map<std::string, group_offsets> groups;
    std::vector<std::pair<std::shared_ptr<partition_copy>, offset>> ends = {};
  };

  /// Returns whether it has reached the source's end.
  rt::task<result<bool>> read_held_batches(topic_partition of, held_batches& held);

  site& source_;
  std::map<topic_partition, held_batches> held_;
  std::optional<pending_checkpoint> pending_;
};

}  // namespace moldau::mirror
