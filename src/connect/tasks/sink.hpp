#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "connect/tasks/errors.hpp"
#include "connect/tasks/loop.hpp"
#include "connect/tasks/pending.hpp"
#include "connect/tasks/read_ahead.hpp"
#include "connect/tasks/sink_partition.hpp"
#include "connect/tasks/sink_pipeline.hpp"
#include "connect/tasks/topic_ids.hpp"
#include "connect/tasks/topic_notes.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"

namespace moldau::connect {

/// Runs a sink's task: reads, converts and changes records of its topics and hands them over, on a thread that may
/// block. An offset is committed once the task says that all before it is safe.
class sink_runner {
 public:
  explicit sink_runner(environment in);

  /// Returns when the task was asked to stop, or has failed.
  void run();

 private:
  using partition_topics = std::map<topic_partition, topic_identity>;

  [[nodiscard]] static sink_runner& of(void* self) { return *static_cast<sink_runner*>(self); }

  [[nodiscard]] result<void> go();
  [[nodiscard]] result<void> open();
  [[nodiscard]] result<bool> has_group_offsets();
  [[nodiscard]] result<void> subscribe(std::vector<std::string> topics);
  /// With `topics.regex`: subscribes to the topics that match now.
  [[nodiscard]] result<void> refresh_subscription();
  [[nodiscard]] result<void> turn();
  [[nodiscard]] result<void> poll(std::chrono::milliseconds longest);
  /// Makes the batches that were read ahead pending. `got` is read ahead next, or becomes pending if that doesn't pay.
  [[nodiscard]] result<void> advance(client::polled got);
  [[nodiscard]] result<void> convert(prepared_batch& prepared);
  /// Has the consumer return the partition's records that were read ahead again.
  void undo_read_ahead(const topic_partition& partition);
  /// Hands over what is pending; it stays so if the task wants to try again.
  [[nodiscard]] result<void> deliver();
  /// Calls `put`. A success confirms the deferred records, and a fatal error abandons them.
  [[nodiscard]] result<void> call_put(std::span<const abi::record> records);
  [[nodiscard]] bool needs_put() const;
  [[nodiscard]] bool has_deferred() const;
  void confirm_deferred();
  /// Asks the task which offsets are safe. If it can't tell, `flush_failure_` is set and there are none.
  [[nodiscard]] std::map<topic_partition, client::committed_offset> safe_offsets();
  /// Commits without waiting.
  void commit();
  /// Fails the task after a failed flush, or reads the unsafe records again if the fault may pass.
  [[nodiscard]] result<void> recover_from_flush_failure();
  void apply_pauses();
  void apply_rewinds();
  /// Drops the partition's records that the task hasn't taken, after its state has forgotten them.
  void forget_pending(const topic_partition& partition);
  void clear_pending();
  /// Finds assigned partitions whose topic was re-created, has them read from their start, and returns them.
  /// The consumer fetches by name, so it may be reading the new topic at the old position.
  [[nodiscard]] result<std::vector<topic_partition>> restart_recreated();
  /// Whether it is time for that before these records are used.
  [[nodiscard]] bool needs_topic_check(const std::vector<prepared_batch>& batches) const;
  /// A sink's `abi::host::stored_offset`. connectors/common/deferred_put.hpp describes "defer" and "confirm".
  [[nodiscard]] value respond(const value& query);
  /// The topic id, end offset or group offset of an assigned partition, or null.
  [[nodiscard]] value describe_partition(const value& query);
  /// `recreated`, some of `partitions`, start at offset 0.
  [[nodiscard]] result<void> open_partitions(const std::vector<topic_partition>& partitions,
                                             const std::vector<topic_partition>& recreated,
                                             const partition_topics& ids);
  /// Null unless the partition is assigned.
  [[nodiscard]] sink_partition* find_assigned(const topic_partition& partition);
  [[nodiscard]] std::vector<topic_partition> assignment() const;

  void assigned(const std::vector<topic_partition>& partitions);
  async<void> before_revoked();
  void revoked(const std::vector<topic_partition>& partitions);
  [[nodiscard]] result<void> report(const record& which, const error& why);
  /// For a record whose `put` has returned: the original bytes are gone, and are converted back.
  [[nodiscard]] result<void> report_late(const record& which, const error& why);

  environment env_;
  abi::host host_;
  task_status status_;
  sink_topic_notes topic_notes_{env_, status_};
  error_handler errors_;
  task_loop loop_;
  sink_pipeline pipeline_{env_, errors_};
  bool may_read_ahead_ = false;
  /// Polled, but not yet counted in `partitions_`. Pausing a partition takes its records out.
  read_ahead ahead_;
  std::unique_ptr<loaded_task> task_;
  std::optional<client::consumer> consumer_;
  /// With the consumer's own rights and cluster.
  std::optional<client::admin> admin_;
  std::string group_id_;
  /// `topics.regex`, the topics that matched it last, and when to look again.
  std::string pattern_;
  std::vector<std::string> matched_;
  std::chrono::milliseconds refresh_interval_{0};
  executor::time_point refresh_at_;
  executor::time_point topics_checked_at_;
  /// Those that records have come from.
  std::set<std::string, std::less<>> topics_;

  std::map<topic_partition, sink_partition> partitions_;
  bool is_paused_ = false;
  /// Polled and not yet taken by the task, with the fetched bytes for dead letters.
  pending_records pending_;
  std::vector<client::record_batch> pending_raw_;
  /// The task was allowed to return from the current `put` before its records are written.
  bool is_put_deferred_ = false;
  /// The last `put`, if it was deferred. Its offsets can't be committed yet, and another `put` must follow at once.
  std::vector<client::record_batch> deferred_raw_;
  /// Set while the task wants the pending records again. All partitions are paused meanwhile.
  std::optional<executor::time_point> retry_at_;
  std::int64_t retry_after_ms_ = -1;
  bool commit_requested_ = false;
  std::optional<error> flush_failure_;
  /// A record that was handed over earlier is neither written nor a dead letter: nothing more may be committed.
  bool has_lost_report_ = false;
  std::optional<error> failure_;
};

}  // namespace moldau::connect
