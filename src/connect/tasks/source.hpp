#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "connect/tasks/chain.hpp"
#include "connect/tasks/errors.hpp"
#include "connect/tasks/source_transactions.hpp"
#include "connect/tasks/topic_notes.hpp"
#include "connect/tasks/type_header.hpp"
#include "connect/views/capture_commits.hpp"
#include "moldau/client/producer.hpp"

namespace moldau::connect {

/// Which offsets of a source are safe: those of records that arrived in their topics, up to the first that hasn't.
///
/// Records count by groups, which end at the latest with their poll, so that neither thread takes a lock for each of
/// them. A crash may therefore have up to `group_records` more read again; a stop, where all have arrived, none.
class sent_records {
 public:
  static constexpr std::int32_t group_records = 64;

  /// The task's thread, for each record: first the tag by which its arrival is told, then that it is on its way.
  [[nodiscard]] std::uint64_t next_tag(const value& partition);
  /// `kept` comes back with its delivery.
  void add(const value& offset, std::optional<record> kept);
  /// One that a transform or a converter left out. Its offset is safe when all earlier records have arrived.
  void add_dropped(const value& partition, const value& offset, std::optional<record> kept);
  /// An offset without a record: it is safe when all earlier records have arrived.
  void add_checkpoint(const value& partition, const value& offset);
  void end_group();
  [[nodiscard]] bool have_all_arrived();

  /// The thread that hears of deliveries.
  static void arrived(std::uint64_t tag, std::int32_t partition, std::int64_t offset);

  /// Any thread: the last safe offset of each partition of the source, since the last call.
  [[nodiscard]] std::vector<std::pair<value, value>> take_safe();
  struct delivery {
    record which;
    std::int32_t partition;
    std::int64_t offset;
  };
  /// Of the records that were kept.
  [[nodiscard]] std::vector<delivery> take_delivered();

 private:
  /// Records of one partition of the source.
  struct group {
    value partition;
    value offset = {};
    std::int32_t records = 0;
    std::optional<record> kept = {};
    /// Of the last one.
    std::int32_t sent_to = -1;
    std::int64_t sent_at = -1;
    /// Written last, as the group may be gone afterwards.
    std::atomic<std::int32_t> arrived = 0;
  };
  void pop_arrived();

  /// The task's thread's own.
  std::unique_ptr<group> open_;
  std::mutex mutex_;
  std::deque<std::unique_ptr<group>> groups_;
  std::vector<std::pair<value, value>> safe_;
  std::vector<delivery> delivered_;
};

/// Runs a source's task: reads, changes, converts and sends its records, on a thread that may block.
class source_runner {
 public:
  /// With `environment::admit`, it writes records and offsets in transactions.
  source_runner(environment in, source_offsets stored);

  /// Returns when the task was asked to stop, or has failed.
  void run();

  /// Any thread: what may be stored. With transactions, the offsets that they have committed.
  [[nodiscard]] std::vector<std::pair<value, value>> take_offsets() {
    return transactions_ ? transactions_->take_committed() : sent_.take_safe();
  }
  /// What was taken has been stored: the task will be told.
  void offsets_stored() { env_.wishes->commit_is_due = true; }

 private:
  [[nodiscard]] result<void> go();
  [[nodiscard]] result<void> open();
  [[nodiscard]] result<void> open_producer();
  [[nodiscard]] result<void> start_task();
  [[nodiscard]] result<void> turn();
  void take_report(const client::delivery_report& report);
  /// Sends a record of the current poll, and ends the transaction behind it if the task has asked for that.
  [[nodiscard]] result<void> take_record(const abi::record& made, const chained_record* transformed = nullptr);
  /// Transforms `untransformed_`, and then takes each record.
  [[nodiscard]] result<void> take_batch();
  [[nodiscard]] static bool is_checkpoint(const abi::record& made);
  /// Transforms, converts and sends a record while its task lends it: the task isn't called meanwhile.
  [[nodiscard]] result<void> send(const abi::record& made, const chained_record* transformed);
  [[nodiscard]] result<void> convert_and_send(const abi::record& one, const abi::record& made);
  /// Into `headers_`. False: the record is skipped.
  [[nodiscard]] result<bool> convert_headers(const abi::record& one, const handled_record& which);
  /// Adds to `headers_`.
  void add_type_header(const abi::record& one);
  [[nodiscard]] result<void> hand_over(const client::outgoing_record& out, const abi::record& made);
  [[nodiscard]] result<void> prepare_topic(const abi::record& one, const abi::record& made);
  void drop(const abi::record& made);
  void report_deliveries();
  /// Reports a stall when records are in flight and none has been acknowledged for a while.
  void check_progress();
  /// Waits until the offsets of all records so far are stored, or the task stops or fails.
  void store_checkpoints();

  // source_commits.cpp: exactly-once only.
  [[nodiscard]] result<void> end_transaction(transaction_end how);
  [[nodiscard]] result<void> after_poll(bool has_succeeded);
  /// Tells the task about its committed records. Not during a poll.
  [[nodiscard]] result<void> report_commits();
  /// Before a pause or a stop: commits, unless only the task may. Returns whether no work is left uncommitted.
  [[nodiscard]] result<bool> finish_transaction();
  /// Aborts the transaction, and starts the plug-in's task again from the committed offsets.
  [[nodiscard]] result<void> rewind();
  /// Rewinds after a transaction has failed for a passing reason. Errors: `why`, if that can't help.
  [[nodiscard]] result<void> recover(const error& why);

  environment env_;
  source_offsets stored_;
  abi::host host_;
  task_status status_;
  source_topic_notes topic_notes_{env_, status_};
  error_handler errors_;
  std::optional<transform_chain> chain_;
  /// The records of one poll, if the chain wants batches.
  std::vector<record> untransformed_;
  named_converter key_;
  named_converter value_;
  named_converter header_;
  /// Whether the keys and the values are plain JSON whose types go into a header.
  bool describes_keys_ = false;
  bool describes_values_ = false;
  bool has_iso_times_ = false;
  type_header_writer types_;
  std::optional<client::producer> producer_;
  /// Before `task_`, whose threads may use it.
  std::optional<source_transactions> transactions_;
  std::unique_ptr<loaded_task> task_;
  /// Of ended transactions, until the task can be told.
  std::vector<sent_records::delivery> committed_;
  bool has_new_commit_ = false;
  /// A record of the current poll wasn't sent, because the task is stopping.
  bool is_poll_cut_ = false;
  std::int64_t poll_index_ = 0;
  sent_records sent_;
  std::set<std::string, std::less<>> topics_;
  capture_commits capture_commits_{env_, status_, topics_, [this] { return has_failed_.load(); }};
  /// What the last poll's records came to; after an error the others are left.
  result<void> poll_result_;
  /// A transient error is logged once, however many polls in a row return it.
  std::string last_poll_error_;
  std::int64_t polled_ = 0;
  bool has_checkpoints_ = false;
  std::int64_t sent_count_ = 0;
  std::vector<header_view> headers_;
  std::vector<shared_bytes> header_bytes_;
  std::mutex failure_mutex_;
  std::optional<error> failure_;
  std::atomic<bool> has_failed_ = false;
  std::atomic<std::int64_t> failed_sends_ = 0;
  bool tolerates_sends_ = false;
  bool has_dead_letter_topic_ = false;
  /// The number of acknowledged or failed records at the last check, and the last time of progress.
  std::int64_t settled_count_ = 0;
  executor::time_point progress_at_;
  bool had_none_in_flight_ = true;
};

}  // namespace moldau::connect
