#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sql/views/planner/bind_query.hpp"
#include "sql/views/planner/graph.hpp"
#include "sql/views/planner/syntax.hpp"

namespace moldau::views {

/// A `FROM` clause: its rows, and each column's table and name.
struct table_scope {
  node_id rows = 0;
  std::vector<std::pair<std::string, std::string>> names = {};
};

/// The largest value that the enclosing `WHERE` accepts for a column, by the column's index.
using rank_limits = std::map<std::size_t, std::int64_t>;

struct order_term {
  syntax_tree expression;
  sort_column order;
};

/// Turns the result of DuckDB's `EXPLAIN (SQL)` into nodes. That SQL has qualified columns, explicit casts, and joins
/// in place of subqueries. The functions are spread over the files `translate_*.cpp`.
class translator {
 public:
  /// It fills in the inputs' columns.
  translator(const sql_syntax& syntax, graph& nodes, std::span<bound_input> inputs, std::string time_zone)
      : syntax_(syntax), nodes_(nodes), inputs_(inputs), time_zone_(std::move(time_zone)) {}

  [[nodiscard]] node_id translate(const syntax_tree& query);

 private:
  // Tables.
  void add_inputs(const syntax_tree& query);
  [[nodiscard]] node_id add_primary_key(node_id rows, const bound_input& input, const column_list& fields);
  [[nodiscard]] table_scope translate_table(const syntax_tree& table, const syntax_tree& condition = {});
  [[nodiscard]] table_scope translate_named_table(const syntax_tree& table);
  /// Replaces the scope's names by `make_column`, and drops the alias.
  [[nodiscard]] static syntax_tree resolve(syntax_tree tree, const table_scope& scope);
  [[nodiscard]] term make_term(const syntax_tree& expression) const;
  [[nodiscard]] std::vector<term> make_terms(std::span<const syntax_tree> expressions) const;

  // Queries.
  [[nodiscard]] node_id translate_query(const syntax_tree& query, const rank_limits& limits = {});
  void define_table(const syntax_tree& entry);
  [[nodiscard]] node_id translate_set_operation(const syntax_tree& query);
  [[nodiscard]] node_id translate_select(const syntax_tree& select, const rank_limits& limits);
  [[nodiscard]] node_id add_filter(node_id input, const std::vector<syntax_tree>& conjuncts);
  [[nodiscard]] node_id add_clock(node_id input, syntax_tree condition);
  /// Replaces each comparison with `now()` in the expressions by a further column, which has its outcome.
  [[nodiscard]] node_id add_clock_columns(node_id input, std::initializer_list<std::vector<syntax_tree>*> expressions);
  [[nodiscard]] node_id add_clock_column(node_id input, const syntax_tree& comparison);

  // Aggregates. Both replace the `items` by expressions over the result.
  [[nodiscard]] node_id add_groups(node_id input, const syntax_tree& select, const table_scope& scope,
                                   std::vector<syntax_tree>& items);
  [[nodiscard]] node_id add_windows(node_id input, std::vector<syntax_tree>& items, const rank_limits& limits);
  /// The keys, and then the calls' results.
  [[nodiscard]] node_id add_aggregate(node_id input, std::span<const syntax_tree> keys,
                                      std::span<const syntax_tree> calls);
  [[nodiscard]] std::optional<node_id> add_incremental_aggregate(node_id input, std::span<const syntax_tree> keys,
                                                                 std::span<const syntax_tree> calls);
  /// The input's columns, and then each row's number in its group.
  [[nodiscard]] node_id add_top(node_id input, std::span<const syntax_tree> keys, std::span<const order_term> order,
                                std::int64_t limit, std::int64_t offset = 0, rank_kind rank = rank_kind::row_number);
  [[nodiscard]] static std::vector<order_term> read_order(const syntax_tree& orders);

  // Joins.
  struct join_parts;
  [[nodiscard]] table_scope translate_join(const syntax_tree& join);
  [[nodiscard]] node_id add_table_function(node_id input, const syntax_tree& table);
  [[nodiscard]] std::optional<node_id> add_lateral_join(const join_parts& join);
  [[nodiscard]] node_id add_join(join_parts join);
  [[nodiscard]] node_id add_swapped_join(join_parts join);
  void find_keys(join_parts& join);
  [[nodiscard]] node_id add_keyed_join(const join_parts& join);
  [[nodiscard]] node_id add_membership_test(const join_parts& join);
  [[nodiscard]] node_id add_recomputed_join(const join_parts& join);
  /// A `SELECT` of the joined columns, from two tables with the names `l` and `r`.
  [[nodiscard]] std::string print_join(const join_parts& join, std::string_view left, std::string_view right) const;

  /// DuckDB evaluates a correlated subquery on the distinct values of the outer query's columns.
  struct outer_values {
    node_id outer = 0;
    column_list columns;
  };

  const sql_syntax& syntax_;
  graph& nodes_;
  std::span<bound_input> inputs_;
  std::string time_zone_;
  std::vector<node_id> input_nodes_;
  /// The names of the columns that the plan uses, by their table's alias.
  std::map<std::string, std::set<std::string>> used_names_;
  /// Those of `WITH` clauses.
  std::map<std::string, node_id> defined_tables_;
  std::map<node_id, outer_values> outer_values_;
};

}  // namespace moldau::views
