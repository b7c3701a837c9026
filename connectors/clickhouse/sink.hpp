#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <span>
#include <string>
#include <vector>

#include "background_insert.hpp"
#include "moldau/connect/sink_declaration.hpp"
#include "sink_config.hpp"
#include "state_table.hpp"
#include "stop_grace.hpp"
#include "table_writer.hpp"

namespace moldau::connectors::clickhouse {

class clickhouse_sink final : public connect::identical_tasks {
 public:
  [[nodiscard]] static connect::config_definition definition() { return sink_definition(); }
  [[nodiscard]] static connect::sink_declaration declare(const connect::settings& given);
  [[nodiscard]] static std::vector<connect::config_mistake> check(const connect::settings& with) {
    return check_sink(with);
  }

  result<void> start(const connect::settings& with, connect::connector_context& context) override;
  using connector::alter_offsets;
  /// Forgets the stored batches of these partitions, so that records are written from the new offsets on.
  result<bool> alter_offsets(const connect::settings& with, std::span<const connect::topic_offset> offsets) override;
};

/// Cuts each stream of records into batches, and gives each batch a deduplication token before it is first sent.
///
/// A retry sends the same batch with the same token. With `exactlyOnce` the batch is recorded in the state table, so
/// that this also holds after a restart or a rebalance.
///
/// If the worker allows it, `put` returns while its last insert is in flight, and the next `put` encodes its records
/// before it waits for that insert. The server has only one insert at a time, so the order is kept.
class clickhouse_sink_task final : public connect::sink_task {
 public:
  result<void> start(const connect::settings& with, connect::sink_context& context) override;
  result<void> put(std::span<const connect::record> records) override;
  result<std::vector<connect::topic_offset>> pre_commit(std::vector<connect::topic_offset> handed_over) override;
  void close(std::span<const connect::topic_offset> partitions) override;
  void stop() override { abandon_insert(); }

 private:
  struct stream {
    /// Records that aren't known to be written, in the order of their offsets.
    std::vector<queued_record> queue;
    /// Empty until it was read from the state table.
    std::optional<batch_state> state;
    /// The state table doesn't know yet that the last batch was written.
    bool has_unrecorded_success = false;
    /// Shrinks while a record that the server refuses is searched for.
    std::size_t batch_rows = batch_rows_max;
  };

  void enqueue(std::span<const connect::record> records);
  [[nodiscard]] bool is_flush_due();
  result<void> flush_all(bool is_deferred);
  result<void> write_streams(bool is_deferred);
  /// Sends the stream's new records as the next batch, without waiting for the response. False if they need `flush`.
  result<bool> start_insert(const stream_id& id, stream& from);
  /// Waits for the insert in flight, if there is one. False if it had failed, and its stream has been flushed instead.
  /// Written records stay in the queue until `drop_written`.
  result<bool> finish_insert();
  /// Its outcome stays unknown, as after a timeout.
  void abandon_insert();
  /// The worker has handed over every record before `complete_until`. `failure` is that of the open batch's insert.
  result<void> flush(const stream_id& id, stream& from, std::int64_t complete_until, std::optional<error> failure = {});
  result<void> write_queue(const stream_id& id, stream& from, std::int64_t complete_until,
                           std::optional<error> failure);
  result<table_writer*> writer_for(const table_name& name);
  result<void> drop_written(const stream_id& id, stream& from);
  /// Proposes these records as the next batch. False if another task's proposal has won.
  result<bool> begin_batch(const stream_id& id, stream& from, std::span<const queued_record> records);
  result<void> advance(const stream_id& id, stream& from, const batch_state& next);
  void adopt(const stream_id& id, stream& from, batch_state stored);

  sink_options options_;
  connect::sink_context* context_ = nullptr;
  std::optional<server> server_;
  std::optional<state_table> states_;
  std::optional<background_insert> background_;
  /// The stream whose open batch `background_` is sending. Its records stay in the queue.
  std::optional<stream_id> in_flight_;
  std::map<table_name, table_writer> writers_;
  std::map<stream_id, stream> streams_;
  std::optional<std::chrono::steady_clock::time_point> buffering_since_;
  stop_grace stop_grace_;
  int failures_ = 0;
  /// Stays set after an exception in `put`, which fails the task and may leave lent records in the queues.
  bool is_in_put_ = false;
  bool has_warned_of_tombstones_ = false;
  std::random_device random_;
};

}  // namespace moldau::connectors::clickhouse
