#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "sql/engine/planner.hpp"
#include "sql/query/engine.hpp"

namespace moldau::sql::duck {

/// Turns a statement into the SQL that runs. It is the statement's own text unless its plan needs a change.
class statement_adapter {
 public:
  statement_adapter(duckdb_v2_connection_handle connection, table_context& context);

  /// `sink` may be null. It chooses the columns if the statement is a query with a plan.
  [[nodiscard]] std::string adapt(const std::string& text, const plan_request& request, result_sink* sink);
  /// The part of `adapt` that needs no plan. It defines or replaces the functions of PostgreSQL that the text calls.
  [[nodiscard]] std::string add_postgres_functions(const std::string& text);
  void require_macros() { planner_.require_macros(); }
  /// For the result of the last statement. See `bound_plan`.
  [[nodiscard]] const std::map<std::size_t, int>& earlier_scales() const { return earlier_scales_; }
  /// Warns if a statement without a plan may have needed one. Call it after the statement has opened its tables.
  void warn_of_unplanned_words();

 private:
  [[nodiscard]] std::optional<std::string> adapt_query(const std::string& text, const plan_request& request,
                                                       result_sink* sink);
  [[nodiscard]] std::string adapt_view(const std::string& text);
  [[nodiscard]] std::string adapt_macro(const std::string& text);
  [[nodiscard]] std::string adapt_condition(const std::string& text);
  [[nodiscard]] std::string adapt_parts(const std::string& text,
                                        const std::function<std::string(const std::string&)>& adapt_part);
  [[nodiscard]] std::string print(const std::string& text, const bound_plan& plan);
  [[nodiscard]] std::string resolve_pivot_values(const std::string& text);
  void keep_scales(const bound_plan& plan, std::span<const std::size_t> chosen);
  void mark_stars(const bound_plan& plan, std::span<column_origin> origins);
  void note_unplanned(const std::string& text);

  duckdb_v2_connection_handle connection_;
  table_context& context_;
  syntax_trees syntax_;
  planner planner_;
  std::set<std::string> unplanned_words_;
  std::map<std::size_t, int> earlier_scales_;
  /// Whether the statement is a `COPY` to a CSV file.
  bool copies_text_ = false;
  /// The names of the macros that the session has created, and of those from `define_postgres_macros`.
  std::set<std::string, std::less<>> own_macros_;
  std::set<std::string, std::less<>> defined_macros_;
};

}  // namespace moldau::sql::duck
