#pragma once

#include <deque>
#include <unordered_map>

#include "cdc/core/record_writer.hpp"
#include "cdc/core/signals.hpp"

namespace moldau::connectors::cdc {

/// Executes signals, and reads tables in chunks while the stream continues. It writes nothing to the database.
///
/// A chunk is read when queries see all that the stream has sent, so none of its rows is older than a record that was
/// sent. It is then held until the stream has passed the chunk's watermark. A change that arrives meanwhile replaces
/// its row in the chunk.
///
/// Every offset carries the state, including the signals that were read but not executed yet.
class incremental_snapshot final : public stream_observer {
 public:
  /// Observes `to`, which must outlive it.
  incremental_snapshot(const capture_setup& setup, record_writer& to);

  /// Continues from an offset's state. Call it before each reader is opened.
  [[nodiscard]] result<void> restore(const value& offset);
  /// `source` is null, or valid until the next `restore`.
  void read_from(chunk_source* source) { source_ = source; }
  /// Executes the signals, reads a chunk and sends rows, as far as each is due. Call it once in a poll, and only
  /// between the stream's transactions; `stream_offset` is the position there.
  [[nodiscard]] result<void> advance(const value& stream_offset);
  /// The topics of the tables that are being read or are yet to be read, also during a pause.
  [[nodiscard]] std::vector<value> list_unfinished_topics() const;

  [[nodiscard]] bool is_due() const override;
  void request_snapshot(snapshot_request request) override;

 private:
  struct held_row {
    /// Empty once it is sent or replaced.
    std::vector<value> values;
    /// Empty if the offset can't name this row.
    std::vector<std::string> key;
  };
  struct held_chunk {
    std::shared_ptr<captured_table> table;
    value source;
    chunk_position end;
    bool is_last = false;
    std::vector<held_row> rows = {};
    /// Indexes of `rows`, by the record's key.
    std::unordered_map<std::string, std::vector<std::size_t>> by_key = {};
    std::size_t next = 0;
    /// The stream's version of the table, once it is known to have the same columns.
    schema checked_schema = {};
  };

  void observe_signal(std::span<const value> row) override;
  void observe_change(const captured_table& table, const value& key, bool is_whole) override;
  void observe_truncation(const captured_table& table) override;

  [[nodiscard]] bool is_reading() const { return !requests_.empty() && !is_paused_; }
  void read_signal_file();
  [[nodiscard]] result<void> execute_signals();
  [[nodiscard]] result<void> execute(const value& signal);
  [[nodiscard]] result<void> stop(const value& data);
  [[nodiscard]] result<queried_chunk> query_next_chunk();
  [[nodiscard]] result<void> read_chunk();
  void send_chunk(const value& stream_offset);
  void send_row(held_row& row, const value& offset);
  void forget_progress();
  void finish_table();
  void report_wait(const std::string& reason);
  /// Gives the writer the state for its offsets, and asks for a checkpoint.
  void store_state();

  capture_setup setup_;
  record_writer& writer_;
  chunk_source* source_ = nullptr;

  std::deque<value> signals_;
  /// The first is being read.
  std::deque<snapshot_request> requests_;
  bool is_paused_ = false;
  bool needs_checkpoint_ = false;

  // Of the first request.
  std::optional<table_id> table_;
  chunk_position position_;
  std::optional<held_chunk> chunk_;
  std::int64_t sent_count_ = 0;

  steady_time retry_at_;
  std::optional<steady_time> waiting_since_;
  std::chrono::seconds report_after_{};

  std::optional<signal_file> file_;
  steady_time file_check_at_;
  std::string file_error_;
};

}  // namespace moldau::connectors::cdc
