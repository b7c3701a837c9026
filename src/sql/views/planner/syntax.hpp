#pragma once

#include <cstddef>
#include <functional>
#include <initializer_list>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "sql/query/engine.hpp"

/// DuckDB's syntax trees, as `json_serialize_sql` writes them.
namespace moldau::views {

using syntax_tree = nlohmann::json;

/// Ends the planning. `subject` follows "a view can't".
[[noreturn]] void refuse(std::string_view subject, std::string_view remedy);

[[nodiscard]] bool is_any_of(std::string_view word, std::initializer_list<std::string_view> words);
/// Empty if the tree has no such text.
[[nodiscard]] std::string text_of(const syntax_tree& tree, const char* member);
/// Of a call that isn't a window function, in lower case. Empty for any other tree.
[[nodiscard]] std::string function_name(const syntax_tree& tree);
[[nodiscard]] std::vector<syntax_tree> arguments_of(const syntax_tree& call);
/// The value of a whole number, which may be in casts.
[[nodiscard]] std::optional<std::int64_t> read_integer(const syntax_tree& expression);

/// Calls `visit` for each object, parents first, and goes into its members if that returns true.
void visit_objects(syntax_tree& tree, const std::function<bool(syntax_tree&)>& visit);
[[nodiscard]] bool has_object(const syntax_tree& tree, const std::function<bool(const syntax_tree&)>& matches);
/// The operands of `AND`, with each `BETWEEN` as two comparisons. Null has none.
[[nodiscard]] std::vector<syntax_tree> split_conjuncts(const syntax_tree& condition);
[[nodiscard]] syntax_tree make_comparison(std::string_view type, syntax_tree left, syntax_tree right);

/// In a node's expressions, its input has this name, and the columns `c0`, `c1` and so on.
inline constexpr std::string_view row_alias = "moldau_row";
[[nodiscard]] syntax_tree make_column(std::size_t index);
[[nodiscard]] std::string print_column(std::size_t index);
[[nodiscard]] std::optional<std::size_t> column_index(const syntax_tree& expression);
[[nodiscard]] std::set<std::size_t> used_columns(const syntax_tree& tree);
void renumber_columns(syntax_tree& tree, const std::function<std::size_t(std::size_t)>& new_index);

/// Stands for `now()`. DuckDB would replace that by a constant, but keeps an expression that it fails to evaluate.
inline constexpr std::string_view clock_marker = "CAST(lower('moldau_clock') AS TIMESTAMPTZ)";
[[nodiscard]] bool is_clock(const syntax_tree& expression);
[[nodiscard]] inline bool uses_clock(const syntax_tree& tree) {
  return has_object(tree, is_clock);
}

/// Whether it compares an expression of `now()` with one of the row, or the age `now() - t` with a constant.
[[nodiscard]] bool is_clock_comparison(const syntax_tree& expression);

/// Parses and prints with DuckDB.
class sql_syntax {
 public:
  /// `engine` must outlive it.
  explicit sql_syntax(sql::engine& engine);

  /// The query node of a single `SELECT` statement.
  [[nodiscard]] syntax_tree parse_query(const std::string& text) const;
  [[nodiscard]] syntax_tree parse_expression(std::string_view text) const;
  [[nodiscard]] std::string print_query(const syntax_tree& query) const;
  [[nodiscard]] std::string print_expression(const syntax_tree& expression) const;
  /// `SELECT * FROM table`
  [[nodiscard]] std::string print_table(const syntax_tree& table) const;

  [[nodiscard]] sql::engine& engine() const { return engine_; }

  [[nodiscard]] bool is_aggregate(const syntax_tree& expression) const {
    return aggregates_.contains(function_name(expression));
  }
  /// Whether equal arguments may give different results.
  [[nodiscard]] bool is_unstable(const std::string& function) const { return unstable_.contains(function); }

 private:
  sql::engine& engine_;
  syntax_tree empty_query_;
  std::set<std::string> aggregates_;
  std::set<std::string> unstable_;
};

}  // namespace moldau::views
