#pragma once

#include <string>

#include "cdc/core/record_writer.hpp"
#include "statement.hpp"

namespace moldau::connectors::cdc::mysql {

/// Notices the statements that change a table's rows without logging them. It warns, or requests a snapshot.
class migration_watcher {
 public:
  /// Continues from the reader's first offset, and keeps its state in the later offsets of `to`.
  migration_watcher(const capture_setup& setup, const value& offset, record_writer& to);

  /// For a statement that creates, alters or drops `table`, which is captured. Call it before writing its record.
  void observe(const statement& parsed, const table_id& table, record_writer& to);

 private:
  void store_state(record_writer& to) const;

  capture_setup setup_;
  /// Hashes of the last columns that were dropped or renamed. A consumer may still have values under their names.
  std::string former_columns_;
};

}  // namespace moldau::connectors::cdc::mysql
