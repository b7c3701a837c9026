#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "table_batch.hpp"

namespace moldau::connectors::iceberg {

/// Writes one table in batches. Each begins with the table's current schema and progress.
///
/// After a retriable error, any call may be repeated. After `stale_progress`, the writer must be discarded.
class table_writer {
 public:
  /// The references must outlive this object.
  table_writer(const services& with, const sink_options& options, replay_guard& replays, const std::string& name)
      : options_(options), replays_(replays), table_{with, options.connector, name, options.of_table(name).branch} {}
  table_writer(const table_writer&) = delete;
  table_writer& operator=(const table_writer&) = delete;

  /// Errors: `bad_data` refuses this record only.
  [[nodiscard]] result<void> add(const connect::record& one, const change& what);
  /// Writes the buffered rows to files.
  [[nodiscard]] result<void> flush();
  [[nodiscard]] result<void> commit();

  /// Lets the next refused record check whether someone has changed the table's schema.
  void allow_schema_check() { has_checked_schema_ = false; }
  [[nodiscard]] bool has_uncommitted() const { return batch_ && !batch_->is_empty(); }
  /// Whether the open batch deletes across the partitions of a partitioned table.
  [[nodiscard]] bool has_global_deletes() const {
    return batch_ && batch_->has_global_deletes() && batch_->state().spec_ids.size() > 1;
  }
  [[nodiscard]] std::size_t held_bytes() const { return batch_ ? batch_->held_bytes() : 0; }
  /// About the last row that was added; usually empty.
  [[nodiscard]] std::string_view warning() const { return batch_ ? batch_->warning() : ""; }

 private:
  result<void> begin_batch(const connect::record& first, const change& what);
  /// Returns whether the table has a new schema, which the next batch will use.
  result<bool> adapt_schema(const table_state& known, std::optional<table_schema> wanted);
  /// Errors: `bad_data` if the catalog refuses this schema, although it accepts other updates.
  result<void> change_schema(const table_state& current, const table_schema& wanted);

  const sink_options& options_;
  replay_guard& replays_;
  table_client table_;
  std::optional<table_batch> batch_;
  bool has_checked_schema_ = false;
};

}  // namespace moldau::connectors::iceberg
