#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "streams/runtime/commit/task_commit.hpp"
#include "streams/runtime/services/thread_services.hpp"
#include "streams/runtime/task/task.hpp"

namespace moldau::streams {

/// Adds to a commit how the keys of a task's stores are placed: as in the input, or by the application's partitioner.
void add_store_placements(const thread_services& with, task_id task, program_facts& to_commit);

/// Fills `kept_partitioners`, so that keys still reach their rows once a repartition topic has come before a store.
void keep_partitioners(application_plan& plan, client::partitioner usual, const group_commits& commits);

/// `committed` is of a partition of `topic`. Errors: `errc::invalid_argument` if a store's keys would now reach other
/// partitions than their rows are in.
[[nodiscard]] result<void> check_store_placements(const thread_services& with, const std::string& topic,
                                                  const task_commit& committed);

/// Checks samples of one input partition for keys that the application would look for in another partition. Other
/// clients partition by other hashes or other bytes, and then joins and lookups miss rows.
class partition_check {
 public:
  /// `with`, `of` and `from` must outlive this object. `committed` is of the partition's last commit.
  partition_check(thread_services& with, task& of, const task::input& from, key_placement committed);

  /// Commits record it, because a table's topic may get no record for a long time after a restart.
  [[nodiscard]] key_placement placement() const { return reported_; }

  void add(const record_view& record) {
    const std::uint64_t number = records_++;
    if (partitions_ <= 1 || !record.key) return;
    if (number < first_samples || number % sample_interval == 0 || is_first_misfit(*record.key)) check(*record.key);
  }

 private:
  static constexpr std::uint64_t first_samples = 64;
  static constexpr std::uint64_t sample_interval = 256;

  /// The first key that has moved must not pass unseen: `check_store_placements` relies on the commits.
  [[nodiscard]] bool is_first_misfit(bytes_view key) const {
    return fitting_ && client::partition_of_key(*fitting_, key, partitions_) != partition_id(task_.partition);
  }
  void check(bytes_view key);
  void report(key_placement placement);
  void check_joined_topic(key_placement placement, const std::string& other) const;
  void refuse_join(const std::string& problem) const;

  thread_services& with_;
  task& of_;
  task_id task_;
  const task::input& from_;
  /// 0 if there is nothing to check.
  std::int32_t partitions_ = 0;
  /// The task also reads a topic that the application's own producer has partitioned.
  bool meets_repartitioned_ = false;
  client::partitioner repartitioned_by_ = client::partitioner::java;
  /// It is joined with such a topic.
  bool joins_repartitioned_ = false;
  /// The other input topics that this one is joined with.
  std::set<std::string> joined_;
  key_placement reported_;
  std::optional<client::partitioner> fitting_ = client::partitioner::murmur2;
  placement_changes changes_;
  bool has_warned_of_change_ = false;
  std::uint64_t records_ = 0;
};

}  // namespace moldau::streams
