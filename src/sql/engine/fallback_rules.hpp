#pragma once

#include <optional>
#include <string>
#include <vector>

#include "sql/engine/traced_value.hpp"

namespace moldau::sql::duck {

/// Makes operations on text and JSON follow the values' meaning: times as times, and JSON's scalars without their
/// quotes. Each function returns the expression that takes the operation's place, or nothing if that is right as it is.
/// No rule changes an expression's type.
class fallback_rules {
 public:
  fallback_rules(syntax_trees& syntax, plan_notes& notes) : syntax_(syntax), notes_(notes) {}

  /// `operation` is DuckDB's name, such as `COMPARE_LESSTHAN`.
  [[nodiscard]] std::optional<tree> compare(std::string_view operation, const traced_value& left,
                                            const traced_value& right);
  [[nodiscard]] std::optional<tree> sort_key(const traced_value& value);
  /// `call` has the arguments' expressions already.
  [[nodiscard]] std::optional<tree> call_function(const tree& call, const std::vector<traced_value>& arguments);
  /// `expression` has the operand's expression already.
  [[nodiscard]] std::optional<tree> cast(const tree& expression, const traced_value& operand);
  /// The text of JSON that a function takes as text.
  [[nodiscard]] std::optional<tree> unquote(const traced_value& argument);
  /// The value in the form by which it is grouped.
  [[nodiscard]] std::optional<tree> group_key(const traced_value& value);
  /// The operand's text for a cast to a number that keeps all its digits. Counts an open cast if there is none.
  [[nodiscard]] tree number_text(const traced_value& operand);
  [[nodiscard]] tree to_time(const traced_value& text);

 private:
  using operands = std::optional<std::pair<tree, tree>>;

  [[nodiscard]] operands compare_rows(const traced_value& row, const traced_value& other, bool is_order);
  [[nodiscard]] operands compare_enum(const traced_value& label, const traced_value& other, bool is_order);
  [[nodiscard]] operands compare_json(const traced_value& json, const traced_value& other, bool is_order);
  [[nodiscard]] operands compare_dates(const traced_value& text, const traced_value& other, bool is_order);
  [[nodiscard]] operands compare_amounts(const traced_value& text, const traced_value& other, bool is_order);
  [[nodiscard]] operands check_time_literal(const traced_value& text, const traced_value& other, bool is_order);
  [[nodiscard]] operands compare_extracted(const traced_value& text, const traced_value& other, bool is_order);
  [[nodiscard]] operands compare_text(const traced_value& text, const traced_value& other, bool is_order);
  [[nodiscard]] std::optional<tree> find_extreme(const tree& call, const std::vector<traced_value>& arguments);
  [[nodiscard]] std::optional<tree> choose_extreme(const tree& call, const std::vector<traced_value>& arguments);
  [[nodiscard]] std::optional<tree> search_words(const tree& call, const std::vector<traced_value>& arguments);
  [[nodiscard]] tree round_percentile(const tree& call, const std::vector<traced_value>& arguments);
  [[nodiscard]] tree check_nesting(const tree& json);
  [[nodiscard]] std::optional<tree> cast_to_time(const tree& expression, const traced_value& operand);
  void check_ranking(std::string_view function, const traced_value& value);
  void warn_of_numbers(const traced_value& value);
  void warn_of_dates(const traced_value& value);

  syntax_trees& syntax_;
  plan_notes& notes_;
};

/// Whether the function looks for a pattern in its first argument.
[[nodiscard]] bool is_search(std::string_view function);

/// A call with other arguments.
[[nodiscard]] tree with_arguments(const tree& call, const std::vector<tree>& arguments);

}  // namespace moldau::sql::duck
