#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "sql/query/table.hpp"
#include "sql/views/plan.hpp"
#include "sql/views/planner/syntax.hpp"

/// The steps on the user's own query, before DuckDB plans it.
namespace moldau::views {

/// Refuses the parts whose result could change without a change of the input or of the clock.
void check_query(const sql_syntax& syntax, const syntax_tree& query);

/// Writes each call that reads the clock with this expression for `now()`.
void replace_clock(const sql_syntax& syntax, syntax_tree& query, std::string_view now);

struct bound_input {
  /// Without columns.
  view_input input;
  std::shared_ptr<const sql::table> table;
};

/// The name of the empty table that stands for an input.
[[nodiscard]] std::string input_table_name(std::size_t index);

/// Replaces each topic by its `input_table_name`.
[[nodiscard]] std::vector<bound_input> bind_inputs(const sql_syntax& syntax, sql::catalog& tables, syntax_tree& query);

/// For each of the result's columns: whether it describes the input's record, like `_offset`, and only a star selects
/// it. A view leaves those out, unless it has no others.
[[nodiscard]] std::vector<bool> find_record_columns(const syntax_tree& query, std::span<const bound_input> inputs,
                                                    std::span<const std::string> names);

/// `plan::order`, for a result with these names that lacks its `omitted` columns.
[[nodiscard]] std::vector<sort_column> find_result_order(const syntax_tree& query, std::span<const std::string> names,
                                                         const std::vector<bool>& omitted);

/// Records of one burst share a `_timestamp`, so each order that ends with it goes on by `_partition` and `_offset`.
/// `is_valid` binds the changed query. An order stays as it is where these columns aren't visible.
void break_ties(const sql_syntax& syntax, syntax_tree& query, const std::function<bool()>& is_valid);

}  // namespace moldau::views
