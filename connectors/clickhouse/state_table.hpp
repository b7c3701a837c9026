#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "server.hpp"
#include "sink_config.hpp"

namespace moldau::connectors::clickhouse {

/// The records of one Kafka partition that go to one table.
struct stream_id {
  std::string topic;
  std::int32_t partition = 0;
  table_name table;

  friend auto operator<=>(const stream_id&, const stream_id&) = default;
};

/// The latest batch of a stream. Records before `begin` are in the table. Those from `begin` up to `end` may be, so
/// they must only ever be sent together and with `token`.
struct batch_state {
  /// Grows when somebody resets the partition's offsets.
  std::int64_t epoch = 0;
  /// Grows by one with each new state of the stream.
  std::int64_t step = 0;
  std::int64_t begin = 0;
  std::int64_t end = 0;
  /// The highest timestamp of the records before `end`.
  std::int64_t timestamp_max_ms = -1;
  std::string token = {};

  [[nodiscard]] bool has_open_batch() const { return begin < end; }
};

/// Stores each batch's offsets and token in ClickHouse before the batch is sent, so that any task cuts it the same way.
///
/// The table deduplicates its own inserts by stream and step, which makes a write a compare-and-set: of two tasks that
/// both believe they own a partition, one defines the next batch and the other adopts it.
class state_table {
 public:
  state_table(server& on, const sink_options& options);

  /// Creates the table if it is missing. The state of a replicated table must be replicated too.
  result<void> prepare(bool needs_replication);
  [[nodiscard]] result<batch_state> load(const stream_id& stream);
  /// The end of each partition's latest batch.
  [[nodiscard]] result<std::vector<connect::topic_offset>> load_positions();
  /// Stores `next` unless its step is taken. Returns the latest state, whoever wrote it.
  [[nodiscard]] result<batch_state> advance(const stream_id& stream, const batch_state& next);
  /// If the stream's table has no rows, forgets the batches of all its streams, before any task writes to it again.
  /// Does nothing if the stream has left the state `known`, or unless its group `starts_over`.
  result<void> forget_if_empty(const stream_id& stream, const batch_state& known,
                               const std::function<result<bool>()>& starts_over);
  /// Forgets the batches of a partition, so that its records are written again.
  result<void> reset(const std::string& topic, std::int32_t partition);

 private:
  result<void> store(const stream_id& stream, const batch_state& state);

  server& server_;
  const sink_options& options_;
  table_name name_;
};

}  // namespace moldau::connectors::clickhouse
