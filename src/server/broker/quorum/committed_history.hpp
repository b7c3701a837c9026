#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "server/broker/quorum/quorum_part.hpp"

namespace moldau::broker {

/// A follower's check that its leader has the history which the follower knows as committed.
///
/// Raft compares logs by offset and epoch only. A controller that was formatted again with its old cluster id, or
/// restored from a backup, uses the same offsets and epochs for other records. So each node notes a committed batch on
/// its disk, and compares it with the leader's before it accepts anything. That takes an ordinary fetch, which Apache
/// Kafka's controllers answer too.
class committed_history : private quorum_part {
 public:
  explicit committed_history(const quorum_part& shared) : quorum_part(shared), applied_(options_.applied) {}

  [[nodiscard]] rt::task<result<void>> load_committed_batch();
  /// Notes the last committed batch on the disk, if it is a later one.
  [[nodiscard]] rt::task<result<void>> save_committed_batch();
  void save_committed_batch_soon();
  [[nodiscard]] bool is_save_due() const;

  /// As `metadata_log::note_applied` and `describe_rollback`.
  [[nodiscard]] rt::task<std::optional<committed_batch>> note_applied(offset last);
  [[nodiscard]] std::string describe_rollback() const;
  /// Compares the log, which ends at `end`, with the applied batch. Returns whether it was rolled back and must be
  /// refilled. Errors: no other node can mend the difference.
  [[nodiscard]] rt::task<result<bool>> check_applied(raft::log_end end, bool is_alone);
  /// The end of the applied batch at the time of `check_applied`.
  [[nodiscard]] raft::log_end applied_end() const { return applied_end_; }

  /// Errors: the response names a leader of an epoch before that of the committed batch.
  [[nodiscard]] result<void> check_leader_epoch(const rt::endpoint& from, const raft::log_answer& answer) const;
  /// Call before anything is accepted from the leader of `epoch`. Fails this replica if the leader lacks the committed
  /// batch; after other errors the fetch is retried.
  [[nodiscard]] rt::task<result<void>> check_history(rt::endpoint from, std::shared_ptr<peer::connection> connection,
                                                     leader_epoch epoch, std::string cluster_id);

 private:
  [[nodiscard]] rt::task<std::optional<committed_batch>> read_committed_batch(offset last);
  /// The later one of the saved and the applied batch.
  [[nodiscard]] const std::optional<committed_batch>& latest_committed_batch() const;

  /// The last change that this node's log directories have acted on.
  std::optional<committed_batch> applied_;
  raft::log_end applied_end_;
  std::optional<committed_batch> committed_batch_;
  std::int64_t committed_batch_due_ms_ = 0;
  leader_epoch history_checked_in_ = no_leader_epoch;
  std::weak_ptr<peer::connection> history_checked_over_;
};

}  // namespace moldau::broker
