#pragma once

#include <cstdint>
#include <optional>
#include <set>

#include "connect/tasks/topic_ids.hpp"

namespace moldau::connect {

/// A sink task's state in one partition. Each offset is that of the next record. Where they are known,
///
///     committed <= safe <= handed over <= deferred <= pending <= read
///
/// holds, and every change asserts it. Going back, by a seek or because the log was truncated, lowers those above.
class sink_partition {
 public:
  using position = std::optional<std::int64_t>;

  /// A task may pause a partition before it has it.
  bool is_assigned = false;
  bool is_paused_by_task = false;
  /// As of the last check. A change closes the partition and opens it again.
  std::optional<topic_identity> topic;
  /// Where the task wants to read on, once it isn't being called.
  position wanted_seek;

  /// The records from `first` up to `next` were polled, and are pending.
  void add_batch(std::int64_t first, std::int64_t next);
  /// The task has taken the pending records, but may still be writing them.
  void defer_pending();
  /// The task has written or buffered the deferred records.
  void confirm_deferred();
  void drop_pending();
  void drop_deferred() { deferred_.reset(); }
  /// Returns false, and changes nothing, for an offset beyond the records that the task was given.
  [[nodiscard]] bool mark_safe(std::int64_t next);
  void mark_committed();
  void forget_commit() { committed_.reset(); }
  /// The task continues there, and counts the records before as handed over.
  void seek(std::int64_t next);
  /// The task has lost the records that aren't safe. They are read again from `safe()`.
  void return_to_safe();

  /// These two concern pending records that were reported as bad: a retry must not send their dead letters again.
  [[nodiscard]] bool is_reported(std::int64_t record_offset) const { return reported_.contains(record_offset); }
  void mark_reported(std::int64_t record_offset) { reported_.insert(record_offset); }

  [[nodiscard]] bool has_pending() const { return pending_.has_value(); }
  [[nodiscard]] bool has_deferred() const { return deferred_.has_value(); }
  [[nodiscard]] position handed_over() const { return handed_over_; }
  [[nodiscard]] position safe() const { return safe_; }
  [[nodiscard]] bool needs_commit() const { return safe_ != committed_; }
  /// Behind the last batch, even after a seek.
  [[nodiscard]] position last_polled() const { return last_polled_; }

 private:
  void lower_to(std::int64_t next);
  void check_order() const;

  position committed_;
  position safe_;
  position handed_over_;
  position deferred_;
  position pending_;
  position read_;
  position last_polled_;
  std::set<std::int64_t> reported_;
};

}  // namespace moldau::connect
