#pragma once

#include <optional>

#include "cdc/core/captured_table.hpp"
#include "cdc/core/key_schemas.hpp"

namespace moldau::connectors::cdc {

/// The records that one change can have, in their order. An offset names the last one that was sent, so that a restart
/// continues between two of them.
enum class change_step : std::uint8_t { none, transaction_start, deletion, tombstone, complete };

/// The place of the current change in the database's log.
class change_position {
 public:
  virtual ~change_position() = default;
  /// How much of the change was sent before the reader was opened.
  [[nodiscard]] virtual change_step already_sent() const = 0;
  [[nodiscard]] virtual value offset_after(change_step step) const = 0;
  [[nodiscard]] virtual std::string transaction_id() const = 0;
  [[nodiscard]] virtual std::int64_t commit_time_ms() const = 0;
};

struct row_change {
  captured_table& table;
  /// 'c', 'u', 'd' or 't'.
  char operation;
  /// Empty if the change has no such row.
  std::span<const value> before;
  std::span<const value> after;
  value source;
  /// For an update of the key whose `after` has placeholders: the row as the table has it now. Usually empty.
  std::span<const value> current = {};
  /// `after` has a placeholder for a large value.
  bool has_placeholder = false;
  /// Another row that has the key which this change gives up, as a deferrable key allows. Usually empty.
  std::span<const value> survivor = {};
};

struct snapshot_request;

/// The incremental snapshot, as the stream sees it.
class stream_observer {
 public:
  virtual ~stream_observer() = default;

  /// A row was inserted into the signal table.
  virtual void observe_signal(std::span<const value> row) = 0;
  /// A record with this key is about to be written. `is_whole`: it makes the key's earlier records obsolete.
  virtual void observe_change(const captured_table& table, const value& key, bool is_whole) = 0;
  virtual void observe_truncation(const captured_table& table) = 0;
  /// The reader should return between two transactions, without waiting for more.
  [[nodiscard]] virtual bool is_due() const = 0;
  virtual void request_snapshot(snapshot_request request) = 0;
};

/// Turns changes into Debezium's records, and collects those of one poll.
class record_writer {
 public:
  /// `connector` is "postgresql", "mysql" or "mariadb".
  record_writer(const capture_options& options, std::string_view connector);

  /// Call it before the first change is written.
  void set_observer(stream_observer* observer) { observer_ = observer; }
  [[nodiscard]] stream_observer& observer() const { return *observer_; }
  /// Adds an entry to all later offsets; null removes it.
  void set_offset_entry(std::string_view key, value content);
  [[nodiscard]] value with_offset_entries(value offset) const;
  /// Call it with the task's first offset.
  void restore_key_schemas(const value& offset);

  [[nodiscard]] const value& partition() const { return partition_; }
  /// Of the last record so far, in any poll; null before the first.
  [[nodiscard]] const value& last_offset() const { return last_offset_; }
  [[nodiscard]] bool empty() const { return records_.empty(); }
  /// Counts bytes that were read from the database: they bound a poll's memory and time.
  void count_input(std::size_t size_bytes) { input_bytes_ += size_bytes + input_overhead_bytes; }
  [[nodiscard]] bool is_full() const {
    return records_.size() >= options_.batch_records || input_bytes_ >= input_bytes_max;
  }
  /// The number of this poll's records up to the last end of a transaction; nothing if it lies inside of one.
  [[nodiscard]] std::optional<std::size_t> count_whole_records() const {
    return is_in_transaction_ && has_open_records_ ? committed_count_ : records_.size();
  }
  /// When the last finished transaction was committed; 0 before the first.
  [[nodiscard]] std::int64_t last_commit_ms() const { return last_commit_ms_; }
  /// Ends a poll, and tells the worker where the database's transactions ended.
  [[nodiscard]] std::vector<record> take(const connect::source_context& context);

  /// Also forgets a transaction that a lost connection has cut off.
  void begin_transaction();
  void write(const row_change& change, const change_position& at);
  /// Counts an event that isn't a row for the transaction's metadata, and returns its `transaction`.
  [[nodiscard]] value join_transaction(const std::string& collection, const change_position& at);
  /// `at.offset_after` must return the position after the commit.
  void end_transaction(const change_position& at);

  /// Adds a finished record.
  void add(record one, value offset, bool has_context_headers);
  /// The result is valid until the next record is added.
  record& add_read(const captured_table& table, value key, const value& row, const value& source, value offset);
  /// The record of a TRUNCATE that has no place in the log.
  void add_truncation(const captured_table& table, const value& source);
  /// An offset without a record. The worker stores it before it polls again.
  void add_checkpoint(value offset);
  /// `offset` may be null.
  void add_heartbeat(value offset);

 private:
  static constexpr std::size_t input_bytes_max = std::size_t{2} << 20U;
  static constexpr std::size_t input_overhead_bytes = 16;

  record& append(const std::string& topic, value offset);
  record& append_row(const captured_table& table, value key, value offset);
  void write_deletion(const row_change& change, const value& key, const change_position& at, const value& new_key);
  [[nodiscard]] value envelope(const captured_table& table, const value& operation, const value& before,
                               const value& after, const value& source, const value& transaction) const;
  [[nodiscard]] value transaction_of(const captured_table& table, const change_position& at);
  void add_transaction_record(bool is_end, const change_position& at, change_step step);

  const capture_options& options_;
  stream_observer* observer_ = nullptr;
  std::vector<value::entry> offset_entries_;
  key_schemas key_schemas_;
  value partition_;
  std::vector<connect::header> context_headers_;
  std::vector<record> records_;
  value last_offset_;
  std::size_t input_bytes_ = 0;
  bool is_in_transaction_ = false;
  /// Whether a record of the open transaction was written.
  bool has_open_records_ = false;
  /// The number of this poll's records up to the last end of a transaction.
  std::optional<std::size_t> committed_count_;
  std::int64_t last_commit_ms_ = 0;
  /// Events of the open transaction, in all and by table.
  std::int64_t event_count_ = 0;
  std::map<std::string, std::int64_t> collection_counts_;
};

/// The fields that all connectors' `source` begins with.
[[nodiscard]] schema common_source_schema(std::string_view connector);

}  // namespace moldau::connectors::cdc
