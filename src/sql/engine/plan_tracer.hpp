#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "sql/engine/traced_value.hpp"

namespace moldau::sql::duck {

/// A table, file or table function in a plan.
struct scanned_table {
  std::vector<column> columns = {};
  /// Empty unless it is one of the catalog's.
  std::string name = {};
};

struct trace_options {
  /// Binds a query of the form `FROM table`.
  std::function<scanned_table(const tree& query)> describe;
  /// The columns of `prepared_query::table_name`, if the plan defines that in a `WITH`. The definition is removed.
  std::span<const column> batch = {};
  /// Adds a column `_record` to the result for each source whose `_key` or `_value` arrives there.
  bool adds_records = false;
};

struct traced_plan {
  tree query;
  std::vector<traced_value> columns;
  plan_notes notes;
};

/// Adapts a plan that `EXPLAIN (SQL)` has printed, and finds the origins of its columns.
[[nodiscard]] traced_plan trace_plan(syntax_trees& syntax, const tree& plan, const trace_options& options);

}  // namespace moldau::sql::duck
