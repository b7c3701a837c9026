#pragma once

#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "sql/engine/syntax_trees.hpp"
#include "sql/query/text_census.hpp"

/// A marker is an expression that changes no value, and carries a fact through DuckDB's binder into the plan.
namespace moldau::sql::duck {

/// The operand of a cast that the query asks for. The plan doesn't tell such casts from those that the binder adds.
inline constexpr std::string_view cast_marker = "cast";
/// The argument of a percentile that has its guard digits already.
inline constexpr std::string_view guarded_marker = "guarded";
/// Text or JSON that an operation takes as a number.
inline constexpr std::string_view number_marker = "number";
/// The digits that a percentile gains after the point.
inline constexpr int percentile_digits = 4;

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
  /// Text becomes a time where one value is chosen among it and a time, as in `coalesce`, or `IN` compares them.
  bool unites_times = false;
  /// Instead of markers, only converts the text that is compared with a time, or that a function of times takes. The
  /// result can run as it is.
  bool converts_operands = false;
  /// If set, text and JSON get this type where only a number fits, as in `sum`.
  std::string number_type = {};
  /// Text also gets it where a time would fit too, as in a subtraction.
  bool prefers_numbers = false;
  /// The arguments of medians and percentiles get more digits if they have one of these types.
  decimal_types widened = {};
};

/// Marks the syntax tree of a query. Its columns keep their names.
[[nodiscard]] tree mark_query(syntax_trees& syntax, const tree& query, const marking& wanted);

}  // namespace moldau::sql::duck
