#pragma once

#include <set>
#include <string>

#include "common/task_note.hpp"
#include "sql/sink/target_table.hpp"

namespace moldau::connectors::sql {

/// Warns, in the log and the status, of rows that the sink writes as it was told, but that are probably wrong.
class copy_warnings {
 public:
  explicit copy_warnings(const connect::worker_context& context) : note_(context) {}

  /// For a row that is left out.
  void check_columns(const record_layout& layout, const row_statement& statement);
  /// For a number of `timestamp.fields.list` whose unit gives an unlikely year.
  void check_times(const record_layout& layout, const connect::record& one, const sink_options& options);

 private:
  task_note note_;

  std::set<std::string> reported_;
};

}  // namespace moldau::connectors::sql
