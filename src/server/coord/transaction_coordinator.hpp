#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/log.hpp"
#include "server/coord/coordinator.hpp"
#include "server/coord/timers.hpp"
#include "server/coord/transaction_metadata.hpp"

namespace moldau::coord {

enum class transaction_event : std::uint8_t { committed, aborted, timed_out };

struct transaction_options {
  /// `transaction.max.timeout.ms`
  std::int32_t timeout_max_ms = 900'000;
  /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`
  std::int64_t timeout_check_interval_ms = 10'000;
  /// `transactional.id.expiration.ms`
  std::int64_t id_expiration_ms = 604'800'000;
  /// `transaction.remove.expired.transaction.cleanup.interval.ms`
  std::int64_t expiration_check_interval_ms = 3'600'000;
  /// For so long after a decision, requests wait for its markers instead of getting `concurrent_transactions`.
  std::int64_t marker_wait_ms = 100;
  /// A reply waits so long for the commit of the state that it tells of.
  std::int64_t commit_timeout_ms = 5000;

  // None of these may enter the coordinator.
  /// The cluster's `transaction.version`, as it is now.
  std::function<std::int16_t()> feature_level;
  /// An unused producer id, or nothing while the host has none at hand.
  std::function<std::optional<producer_id>()> take_producer_id;
  /// The decision is committed: the host writes its markers and then calls `markers_written`.
  std::function<void(const std::string& transactional_id, const transaction_metadata& prepared, offset record)>
      write_markers;
  std::function<void(transaction_event)> on_event = [](transaction_event) {};
  /// The number of open transactions has changed by so many.
  std::function<void(std::int64_t)> on_open_changed = [](std::int64_t) {};
};

// A request's views must stay valid until its reply.
struct init_producer_request {
  std::string_view transactional_id;
  std::int32_t timeout_ms = 0;
  /// Set by a producer that wants to go on after an error (KIP-360).
  transaction_writer current;
};

struct add_partitions_request {
  std::string_view transactional_id;
  transaction_writer producer;
  std::span<const topic_partition> partitions;
  std::int16_t protocol = 0;
};

struct end_transaction_request {
  std::string_view transactional_id;
  transaction_writer producer;
  bool commit = false;
  std::int16_t protocol = 0;
};

struct producer_result {
  /// `would_block`: nothing was done, because `take_producer_id` had no id. Get one and ask again.
  errc error = errc::none;
  transaction_writer producer;
  /// The producer whose open transaction `init_producer` has aborted. That is certain with `concurrent_transactions`.
  producer_id aborted = no_producer_id;
};

/// The transaction coordinator of one partition of `__transaction_state`, for both protocols.
///
/// Its state is that of the log's end: each change is appended and applied at once. Nothing leaves the coordinator,
/// neither a reply nor a marker, before the record that it rests on is committed. So a write whose reply timed out
/// stays in force, and the end of one transaction and the start of the next are replicated together.
class transaction_coordinator final : public coordinator, private state_machine {
 public:
  transaction_coordinator(transaction_options options, runtime::appender append, base::logger log);

  void init_producer(const init_producer_request& request, instant now, reply<producer_result> done);
  /// Adds all partitions or none.
  void add_partitions(const add_partitions_request& request, instant now, reply<errc> done);
  /// Replies with one code a partition: `transaction_abortable` if it isn't in the ongoing transaction.
  void verify_partitions(const add_partitions_request& request, instant now, reply<std::vector<errc>> done);
  /// Replies when the decision is committed; the markers follow.
  void end(const end_transaction_request& request, instant now, reply<producer_result> done);
  /// All markers that `write_markers` asked for are committed.
  void markers_written(const std::string& transactional_id, instant now);

  /// Null for an unknown id. Like `for_each`, it shows changes that aren't committed yet.
  [[nodiscard]] const transaction_metadata* find(std::string_view transactional_id) const;
  void for_each(const std::function<void(const std::string&, const transaction_metadata&)>& visit) const;

  void replay(bytes_view key, std::optional<bytes_view> value, record_place place) override {
    apply(key, value, place);
  }
  /// The topic holds no transactional records.
  void end_transaction(producer_id, bool) override {}
  void loaded(instant now) override;
  void resign() override;
  void unload() override;
  [[nodiscard]] runtime& writes() override { return runtime_; }
  void committed(offset end, instant now) override;
  void poll(instant now) override;
  [[nodiscard]] std::optional<std::int64_t> next_deadline_ms() const override;

 private:
  /// Gets `errc::none` to try the request again, otherwise its error.
  using parked_request = std::move_only_function<void(errc)>;
  struct entry {
    transaction_metadata metadata;
    offset record_offset = no_offset;
    /// The id and epoch before the last raise, if that producer may still go on. It isn't in the log, as in Kafka.
    transaction_writer raised_from;
    std::int64_t parks_until_ms = 0;
    std::vector<parked_request> parked;
  };
  enum class timer_kind : std::uint8_t { timeouts, expiration, unpark, complete };
  using timer_key = std::pair<timer_kind, std::string>;

  void apply(bytes_view key, std::optional<bytes_view> value, record_place place) override;
  void set_time(instant now);
  [[nodiscard]] entry* entry_of(std::string_view transactional_id);

  /// Appends and applies the records. An error, which is one for clients, means that nothing has changed.
  [[nodiscard]] errc append(std::vector<record> records);
  [[nodiscard]] errc store(std::string_view transactional_id, transaction_metadata next);
  /// Calls `done` once the entry's record is committed, or with the reason why that isn't known.
  void when_committed(const entry* of, runtime::callback done);
  void respond(const entry* of, producer_result outcome, reply<producer_result> done);
  void respond(const entry* of, errc outcome, reply<errc> done);
  /// Holds a request back until the prepared transaction is complete, unless that is overdue.
  void park(std::string_view transactional_id, entry& of, parked_request request);
  static void unpark(entry& of, errc error);

  [[nodiscard]] producer_result raise_epoch(const init_producer_request& request, const entry* known);
  [[nodiscard]] producer_result end_in_old_protocol(const end_transaction_request& request, entry& of);
  [[nodiscard]] producer_result end_in_new_protocol(const end_transaction_request& request, entry& of);
  enum class epoch_change : bool { keep, raise };
  /// Writes the decision. Errors: as `append`; `would_block` without a new producer id where one is needed.
  [[nodiscard]] errc prepare(std::string_view transactional_id, entry& of, bool commit, std::int16_t protocol,
                             epoch_change change);
  /// The coordinator's own abort, which fences the producer.
  [[nodiscard]] errc abort_and_fence(std::string_view transactional_id, entry& of);
  void start_markers(const std::string& transactional_id);

  void schedule_checks();
  void abort_timed_out();
  void expire_ids();

  transaction_options options_;
  base::logger log_;
  runtime runtime_;
  timers<timer_key> timers_;
  std::map<std::string, entry, std::less<>> entries_;
  /// The ids whose state `is_open`.
  std::set<std::string, std::less<>> open_;
  /// Decisions that aren't committed yet, by the offset of their records.
  std::deque<std::pair<offset, std::string>> decisions_;
  offset committed_end_{0};
  instant now_;
  bool is_active_ = false;
  bool checks_timeouts_ = false;
  bool checks_expiration_ = false;
  /// Set while `append` runs.
  errc* append_error_ = nullptr;
};

}  // namespace moldau::coord
