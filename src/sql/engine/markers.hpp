#pragma once

#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "sql/engine/syntax_trees.hpp"
#include "sql/text_census.hpp"

/// A marker is an expression that changes no value, and carries a fact through DuckDB's binder into the plan.
namespace moldau::sql::duck {

/// The operand of a cast that the query asks for. The plan doesn't tell such casts from those that the binder adds.
inline constexpr std::string_view cast_marker = "cast";
/// Text that the binder may take for a time. Its type is `loose_text_type`, which never reaches a query that runs.
inline constexpr std::string_view loose_marker = "loose";
inline constexpr std::string_view loose_text_type = "moldau_loose_text";

[[nodiscard]] std::string make_marker(std::string_view name, std::string_view expression);
/// Marks an expression of SQL as text with that content.
[[nodiscard]] std::string mark_content(std::string_view expression, text_content content);

struct marker {
  /// Empty if the expression is no marker.
  std::string_view name = {};
  text_content content = text_content::unknown;
  tree operand = {};
};
[[nodiscard]] marker read_marker(const tree& expression);

/// Precision and scale.
using decimal_types = std::set<std::pair<int, int>>;

struct marking {
  bool loosens_text = false;
  /// Instead of markers, adds only macros that compare text with a time. The result can run as it is.
  bool converts_operands = false;
  /// The arguments of medians and percentiles get more digits if they have one of these types.
  decimal_types widened = {};
};

/// Marks the syntax tree of a query. Its columns keep their names.
[[nodiscard]] tree mark_query(syntax_trees& syntax, const tree& query, const marking& wanted);

/// Defines `loose_text_type`.
void register_loose_text(duckdb_v2_connection_handle connection);

}  // namespace moldau::sql::duck
