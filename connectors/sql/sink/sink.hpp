#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "common/name_collisions.hpp"
#include "moldau/connect/sink_declaration.hpp"
#include "sql/access.hpp"
#include "sql/sink/copy_warnings.hpp"
#include "sql/sink/field_types.hpp"
#include "sql/sink/offset_table.hpp"
#include "sql/sink/record_layout.hpp"
#include "sql/sink/sink_config.hpp"
#include "sql/sink/sink_dry_run.hpp"
#include "sql/sink/target_table.hpp"

namespace moldau::connectors::sql {

class sql_sink final : public connect::identical_tasks {
 public:
  [[nodiscard]] static connect::config_definition definition() { return sink_definition(); }
  [[nodiscard]] static connect::sink_declaration declare(const connect::settings& given);
  [[nodiscard]] static std::vector<connect::config_mistake> check(const connect::settings& with) {
    return check_sink(with);
  }
  result<void> start(const connect::settings& with, connect::connector_context& context) override;
  using connect::connector::alter_offsets;
  /// Changes them in the database, which decides.
  result<bool> alter_offsets(const connect::settings& with, std::span<const connect::topic_offset> offsets) override;
};

/// Writes what one `put` brings in one transaction, together with how far the partitions are (`offset_table`). A record
/// that the database refuses is reported, and the others are written.
///
/// sink.cpp has the task's life and the course of a batch. The steps are in sink_positions.cpp, sink_plans.cpp and
/// sink_transaction.cpp.
class sql_sink_task final : public connect::sink_task {
 public:
  result<void> start(const connect::settings& with, connect::sink_context& context) override;
  result<void> open(std::span<const connect::topic_offset> partitions) override;
  result<void> put(std::span<const connect::record> records) override;
  /// Rewinds the partitions whose positions the database has lost, which `put` only sees when it gets their records.
  result<std::vector<connect::topic_offset>> pre_commit(std::vector<connect::topic_offset> handed_over) override;
  void close(std::span<const connect::topic_offset> partitions) override;
  void stop() override;

 private:
  struct owned_partition {
    /// As the database has it; nothing: not asked for since the connection was made.
    std::optional<std::int64_t> next;
    std::int64_t known_next = -1;
    /// Offsets that were written although this task doesn't remember it: an answer was lost, or another task did it.
    std::int64_t written_from = 0;
    std::int64_t written_until = 0;
    /// Of the record before `known_next`.
    std::optional<std::int64_t> last_timestamp_ms;
    std::string stored_topic_id;
    std::string stored_table;
    /// The consumer group's offset, until the consumer has been moved to the database's.
    std::optional<std::int64_t> unaligned_offset;
    /// Set while the last written record is being read again: where to start if it turns out to be another one.
    std::optional<std::int64_t> restart_offset;
    /// Set once `verify_new_database` has succeeded.
    bool is_database_verified = false;
  };
  /// How the records of a topic with one schema are written.
  struct topic_plan {
    std::string table;
    record_layout layout;
    row_statement statement;
    /// One of `modes_`.
    const sink_options* options = nullptr;
  };
  /// A record on its way into a table.
  struct pending_row {
    const connect::record* from = nullptr;
    std::shared_ptr<const topic_plan> plan;
    /// Empty until `is_converted`.
    row values = {};
    bool is_converted = false;
  };
  enum class conversion : std::uint8_t {
    /// Before the transaction. Refused records are reported and left out.
    ahead,
    /// Rows of a bulk insert are converted while the server works on the earlier ones. If a record is refused, the
    /// batch is rolled back and repeated with `ahead`.
    streamed,
  };
  enum class write_mode : std::uint8_t {
    /// Long runs of inserts by `database::bulk_insert` where the table allows it, and all else as `together`.
    bulk,
    /// A statement for each row, many in one request.
    together,
    /// Finds and reports the rows that the database refuses.
    one_by_one,
  };
  using positions = std::map<partition_name, written_position>;

  result<void> connect();
  result<void> prepare_offsets();
  result<void> load(const partition_name& which, owned_partition& into);
  void adopt_position(const partition_name& which, const written_position& stored, owned_partition& into);
  /// After a commit has found other positions than this task's.
  result<void> reload_positions(const positions& ends);
  bool align(const partition_name& which, owned_partition& of);
  /// Errors: fatal if the records from `of.restart_offset` on could undo those that a restore has lost.
  result<void> check_restart(const connect::record& first, const owned_partition& of) const;
  result<bool> verify_topic(const connect::record& first, owned_partition& of);
  result<bool> verify_target(const connect::record& first, owned_partition& of);
  result<bool> verify_new_database(const partition_name& which, const std::string& table, owned_partition& of);
  result<void> start_over(const partition_name& which, owned_partition& of, std::int64_t offset);
  result<bool> collect_rows(std::span<const connect::record> records, conversion when,
                            std::set<partition_name>& rewound, std::vector<pending_row>& rows, positions& ends);
  /// The plan of the previous record.
  struct current_plan {
    std::shared_ptr<const topic_plan> plan = {};
    bool is_streamed = false;
  };
  result<pending_row> make_row(const connect::record& one, conversion when, current_plan& how);
  result<void> convert(const pending_row& one, row& out) const;
  /// Converts the rows that were left to a bulk insert. False if one can't be.
  bool convert_remaining(std::span<pending_row> rows) const;
  void forget_tables();
  /// Adds the columns that the position's tables have got.
  void add_written_columns(written_position& to) const;
  result<void> write(std::span<const connect::record> records);
  result<std::shared_ptr<const topic_plan>> plan(const connect::record& one, const sink_options& options);
  /// Whether the table has the rows of a truncation's topic, and no others. Warns if it doesn't.
  result<bool> may_truncate(const connect::record& one, const std::string& table, bool exists);
  /// These two warn if different names end up as one table or column.
  void check_table_name(std::string_view topic);
  void check_column_names(const topic_plan& how);
  void check_field_types(const connect::record& one, const topic_plan& how);
  void warn_once(const std::string& line);
  /// False: nothing was written, because a position or a table has changed.
  result<bool> commit(std::span<const pending_row> rows, const positions& ends, write_mode mode);
  /// Whether the columns that the rows were checked against are still the same. Call it after writing the rows, whose
  /// locks keep the tables as they are until the transaction ends.
  result<bool> are_columns_current(std::span<const pending_row> rows);
  result<void> write_together(std::span<const pending_row> rows, write_mode mode);
  result<void> write_each(const topic_plan& how, std::span<const pending_row* const> rows);
  result<void> write_bulk(const row_statement& statement, std::span<const pending_row* const> rows);
  /// Whether the table allowed a bulk insert when it was last asked.
  result<bool> allows_bulk_insert(const row_statement& statement);
  result<void> write_one_by_one(std::span<const pending_row> rows);
  /// Whether the statement that has failed for `failed` writes another row. Call it inside the savepoint of that row.
  result<bool> takes_other_rows(const pending_row& failed, std::span<const pending_row> rows);
  [[nodiscard]] std::string topic_id_of(const connect::record& one) const;
  result<void> after_failure(const error& why);

  sink_modes modes_;
  connect::settings settings_;
  connect::sink_context* context_ = nullptr;
  /// Set for `moldau connect check`. The task then does nothing else.
  std::optional<sink_dry_run> dry_run_;
  std::optional<access> access_;
  std::unique_ptr<database> database_;
  /// Nothing: Kafka alone knows how far this is.
  std::optional<offset_table> offsets_;
  std::map<partition_name, owned_partition> partitions_;
  std::map<std::string, target_table> tables_;
  /// The rows that `write` has taken out of change events.
  std::deque<connect::record> opened_events_;
  /// By table, as `written_position::table` names it.
  std::map<std::string, written_columns> written_columns_;
  /// By table: the topics whose records this task has written there.
  std::map<std::string, std::set<std::string>> written_topics_;
  name_collisions table_names_;
  name_collisions column_names_;
  field_types field_types_;
  std::optional<copy_warnings> copy_warnings_;
  std::set<std::string> warnings_;
  std::chrono::steady_clock::time_point next_position_check_;
  /// By topic, and whether it deletes.
  std::map<std::pair<std::string, bool>, std::shared_ptr<const topic_plan>> plans_;
  /// By the text of an INSERT; emptied with `tables_`.
  std::map<std::string, bool> bulk_inserts_;
  /// The statements that the current batch has replaced by bulk inserts.
  std::map<std::string, const row_statement*> used_bulk_inserts_;
  /// By the text of a statement: a row that it has written.
  std::map<std::string, row> written_rows_;
  /// When `tables_` was last emptied.
  std::chrono::steady_clock::time_point tables_since_;
  std::int64_t failures_ = 0;
  /// Batches since the last one with a record that couldn't be converted, up to `clean_batches_min`.
  int clean_batches_ = 0;
};

}  // namespace moldau::connectors::sql
