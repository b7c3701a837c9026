#pragma once

#include <string>

#include "cdc/core/record_writer.hpp"
#include "session.hpp"
#include "statement.hpp"

namespace moldau::connectors::cdc::mysql {

/// Warns of the captured tables whose foreign keys change rows, or of `only` that one.
[[nodiscard]] result<void> warn_of_cascades(const capture_setup& setup, const query_function& query,
                                            const table_id* only = nullptr);
/// For a new connector. Errors: there is such a table, and `cascade.handling.mode` doesn't accept it.
[[nodiscard]] result<void> refuse_cascades(const capture_setup& setup, const query_function& query);

/// Notices the statements that change a table's rows without logging them. It warns, or requests a snapshot.
class migration_watcher {
 public:
  /// Continues from the reader's first offset, and keeps its state in the later offsets of `to`.
  migration_watcher(const capture_setup& setup, const value& offset, record_writer& to);

  /// For any statement. Warns of the captured names that lose their tables by a rename or with their database.
  [[nodiscard]] result<void> observe_lost_tables(const statement& parsed) const;
  /// For a statement that creates, alters or drops `table`, which is captured, or truncates it without a record. Call
  /// it before writing the statement's record.
  void observe(const statement& parsed, const table_id& table, record_writer& to);

 private:
  void store_state(record_writer& to) const;

  capture_setup setup_;
  /// Hashes of the last columns that were dropped or renamed. A consumer may still have values under their names.
  /// Also, with other hashes, the last columns that were added without a value, and the last dropped tables.
  std::string former_columns_;
};

}  // namespace moldau::connectors::cdc::mysql
