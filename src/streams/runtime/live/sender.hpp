#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/client/producer.hpp"
#include "moldau/client/transaction.hpp"
#include "moldau/streams/application.hpp"
#include "streams/operators/kept_record.hpp"
#include "streams/runtime/live/transaction_journal.hpp"
#include "streams/runtime/task/task.hpp"

namespace moldau::streams {

/// The producer of a stream thread: results, dead letters and changelogs of all its tasks. Belongs to that thread.
///
/// It tracks every record until the brokers have acknowledged it, so a successful `flush` means that each one is
/// written, or that the application's handler chose to go on without it. After an error, nothing is sent until
/// `discard`. An error is retriable if processing the input again may help.
///
/// With a transactional id, the first record after a `commit` opens the next transaction, and no record is ever left
/// out once the producer has taken it. The brokers abort a transaction that a slow step has kept open for too long. So
/// the sender keeps its results until the commit, and sends them again in a new one. No step has to run twice.
class sender final : public record_output {
 public:
  /// `options` and `counts` must outlive the sender. `may_write` is false once the tasks may have another owner.
  [[nodiscard]] static result<std::unique_ptr<sender>> make(client::producer_options producer, rt::world& home,
                                                            const application_options& options, record_counts& counts,
                                                            std::function<bool()> may_write);

  /// The input record that the next results come from, for the handler; both null in a punctuation.
  void set_source(const std::shared_ptr<const client::record_batch>* batch, const record_view* record) {
    source_batch_ = batch;
    source_ = record;
  }
  void set_stored_record(const stored_record* record) override { stored_ = record; }
  /// For dead letters: a refusal stops the application.
  result<void> send(const client::outgoing_record& record) override;
  result<void> send_result(const client::outgoing_record& record, std::string_view node) override;
  /// Without transactions, the record is held until `release_regrouped`, and so are later records for its topic.
  result<void> send_regrouped(const client::outgoing_record& record, std::string_view node) override;
  [[nodiscard]] bool holds_regrouped() const { return !held_.empty(); }
  /// The next `flush` writes them.
  void release_regrouped();
  /// The record waits until its topic is looked up, so the handler can skip it even with exactly-once.
  result<void> send_routed(const client::outgoing_record& record, std::string_view node,
                           std::optional<bytes_view> partition_key) override;
  result<std::int32_t> partitions_of(std::string_view topic) override;
  /// Sends a change of a store. `end` moves behind it once it is written, and must live until `flush` succeeds or
  /// `discard` is called.
  void send_change(const client::outgoing_record& record, std::int64_t& end);

  /// Whether the thread must call `catch_up` before it sends more: records wait for memory, some have failed, or
  /// many changes are in flight.
  [[nodiscard]] bool is_blocked() const {
    return waiting_ > 0 || has_refusals_ || failure_.has_value() || change_bytes_ >= change_bytes_max_;
  }
  [[nodiscard]] bool is_idle() const { return records_.empty() && held_.empty() && !failure_; }
  /// False until `prepare` has succeeded, at the start and after a transaction was discarded.
  [[nodiscard]] bool is_ready() const { return is_ready_; }
  /// Initialises the transactional producer. That ends any open transaction of its id, also one whose outcome was
  /// unknown, so committed offsets and changelogs can be read afterwards.
  rt::task<result<void>> prepare(std::stop_token stop);
  [[nodiscard]] bool is_in_transaction() const { return transaction_.has_value(); }
  /// Whether it is time to commit, because the copies of the transaction's results take much memory.
  [[nodiscard]] bool is_transaction_large() const;
  /// If the transaction is close to its timeout or beyond, aborts it and queues its results for a new one. Call it
  /// before `catch_up`, and before a commit's changes are sent.
  rt::task<result<void>> renew_expiring_transaction(std::stop_token stop);
  /// Commits the transaction after `flush`. An error may leave its outcome unknown.
  rt::task<result<void>> commit(client::group_offsets offsets, std::stop_token stop);
  rt::task<result<void>> catch_up();
  /// Waits until every record is written.
  rt::task<result<void>> flush();
  /// Gives up the records that aren't written yet; `flush` fails with `why`, also one that is under way.
  void abort(error why);
  /// Forgets those records, the transaction and the error. The input that they come from must be processed again.
  rt::task<void> discard();
  /// A changelog that has given a row an offset which it had passed before.
  [[nodiscard]] const std::optional<topic_partition>& lost_changelog() const { return lost_changelog_; }
  rt::task<void> close(std::int64_t within_ms);
  /// Looks up the topics whose sinks choose partitions themselves.
  rt::task<result<void>> learn_partitions(std::vector<std::string> topics, std::stop_token stop);
  /// Takes over partitions that were added to those topics, in the background.
  void refresh_partitions();

 private:
  enum class progress : std::uint8_t {
    waiting,    ///< Not given to the producer yet.
    in_flight,  ///< The producer hasn't reported yet.
    written,
    refused,    ///< The brokers don't take it, or its whole batch.
    cancelled,  ///< Not written, because another record of its batch was refused.
  };
  struct tracked_record {
    progress state = progress::waiting;
    /// It goes in a batch of its own, to find out whether it is the record that the brokers refuse.
    bool is_isolated = false;
    /// Its topic was chosen for it, and has to be looked up before the producer gets it.
    bool needs_lookup = false;
    /// Of a result: its sink, and the input record.
    std::string_view node = {};
    std::shared_ptr<const client::record_batch> source_batch = {};
    const record_view* source = nullptr;
    /// Of a result that comes from a store, if it may become a dead letter: that record, with the store as its topic.
    std::unique_ptr<kept_record> stored = {};
    /// Of a change of a store.
    std::int64_t* changelog_end = nullptr;
    /// The value of `changelog_end` when the change was sent.
    std::int64_t lowest_offset = 0;
    /// While it waits, or if it may have to be sent again.
    std::unique_ptr<kept_record> copy = {};
    std::unique_ptr<error> refusal = {};
    /// With `needs_lookup`: the bytes that choose its partition, unless its key does.
    std::unique_ptr<std::string> partition_key = {};
    /// An update of a regrouped table.
    bool is_regrouped = false;
    /// It comes from `journal_`, and has been counted already.
    bool is_repeated = false;
  };

  sender(client::producer_options producer, rt::world& home, const application_options& options, record_counts& counts,
         std::function<bool()> may_write);
  [[nodiscard]] bool is_transactional() const { return producer_options_.transactional_id.has_value(); }
  result<void> open_transaction();
  [[nodiscard]] bool is_transaction_expiring() const { return transaction_ && home_.now() >= renewal_time_; }
  /// Returns the record's own errors. If the transaction has failed instead, it also calls `abort`.
  result<void> hand_over(const client::outgoing_record& record, std::uint64_t tag, const tracked_record& tracked);
  result<void> add(const client::outgoing_record& record, tracked_record tracked);
  [[nodiscard]] bool check_session();
  [[nodiscard]] tracked_record track_result(std::string_view node) const;
  rt::task<result<void>> send_waiting();
  /// Looks up the topic of the first waiting record. If there is no such topic, removes the record and asks the
  /// handler.
  rt::task<result<void>> look_up_topic();
  rt::task<result<void>> wait_for_reports();
  void take_report(const client::delivery_report& report);
  void take_failure(tracked_record& record, std::string_view topic, const error& why);
  /// Asks the handler about refused results, and queues what has to be sent again. Nothing may be in flight.
  result<void> resolve_refusals();
  result<void> ask_about(const tracked_record& refused);
  [[nodiscard]] result<void> status() const;

  client::producer_options producer_options_;
  rt::world& home_;
  const application_options& options_;
  record_counts& counts_;
  std::function<bool()> may_write_;
  /// Only if the handler may choose to go on after a refusal.
  bool keeps_copies_;
  /// Shared with the callbacks of `refresh_partitions`, which may outlive the sender.
  std::shared_ptr<std::map<std::string, std::int32_t, std::less<>>> partitions_ =
      std::make_shared<std::map<std::string, std::int32_t, std::less<>>>();
  /// The numbers of partitions of topics that records have chosen. Forgotten at every `refresh_partitions`.
  std::map<std::string, std::int32_t, std::less<>> routed_partitions_;
  /// Lets `abort` end a lookup.
  std::stop_source lookups_;
  const std::shared_ptr<const client::record_batch>* source_batch_ = nullptr;
  const record_view* source_ = nullptr;
  const stored_record* stored_ = nullptr;
  /// In the order of sending, from the oldest that isn't written. A record's tag is `first_tag_` plus its index.
  std::deque<tracked_record> records_;
  std::uint64_t first_tag_ = 0;
  /// The last so many of `records_` are waiting.
  std::size_t waiting_ = 0;
  std::size_t in_flight_ = 0;
  /// The memory of the changes that were sent since the last flush. They are copies of the stores' rows, so their limit
  /// is a share of the stores' budget.
  std::size_t change_bytes_ = 0;
  std::size_t change_bytes_max_;
  std::vector<tracked_record> held_;
  std::set<std::string, std::less<>> regrouped_topics_;
  bool has_refusals_ = false;
  std::optional<error> failure_;
  std::optional<topic_partition> lost_changelog_;
  /// Of the open transaction: its results, and when three quarters of its timeout have passed.
  transaction_journal journal_;
  rt::time_point renewal_time_{};
  bool is_ready_;
  bool needs_new_producer_ = false;
  /// Last, for their destructors may still report.
  std::optional<client::producer> producer_;
  std::optional<client::transaction> transaction_;
};

}  // namespace moldau::streams
