#include <algorithm>

#include "sql/query/names.hpp"
#include "sql/views/planner/bind_query.hpp"

namespace moldau::views {
namespace {

/// The index among all selected columns.
std::optional<std::size_t> find_sorted_column(const syntax_tree& query, const syntax_tree& expression,
                                              std::span<const std::string> names) {
  if (const auto number = read_integer(expression)) return static_cast<std::size_t>(*number - 1);
  const auto find_name = [&]() -> std::optional<std::size_t> {
    const std::string name = sql::fold_case(expression.at("column_names").back().get<std::string>());
    const auto found = std::ranges::find(names, name, sql::fold_case);
    return found == names.end() ? std::nullopt : std::optional(static_cast<std::size_t>(found - names.begin()));
  };
  const bool is_column = text_of(expression, "class") == "COLUMN_REF";
  // An alias hides an input's column.
  if (is_column && expression.at("column_names").size() == 1 && find_name()) return find_name();
  syntax_tree items = query.value("select_list", syntax_tree::array());
  for (std::size_t i = 0; i < items.size(); ++i) {
    if (text_of(items[i], "class") == "STAR") return is_column ? find_name() : std::nullopt;
    items[i]["alias"] = "";
    if (items[i] == expression) return i;
  }
  return std::nullopt;
}

}  // namespace

std::vector<sort_column> find_result_order(const syntax_tree& query, std::span<const std::string> names,
                                           const std::vector<bool>& omitted) {
  std::vector<sort_column> out;
  for (const syntax_tree& modifier : query.at("modifiers")) {
    if (text_of(modifier, "type") != "ORDER_MODIFIER") continue;
    for (const syntax_tree& term : modifier.at("orders")) {
      const auto add = [&](std::size_t column) {
        if (column >= names.size() || omitted[column]) return false;
        const auto place = std::count(omitted.begin(), omitted.begin() + static_cast<std::ptrdiff_t>(column), false);
        out.push_back({.column = static_cast<std::size_t>(place),
                       .is_descending = text_of(term, "type").starts_with("DESC"),
                       .has_nulls_first = text_of(term, "null_order").ends_with("FIRST")});
        return true;
      };
      if (text_of(term.at("expression"), "class") == "STAR") {
        for (std::size_t column = 0; column < names.size(); ++column) add(column);
      } else if (!add(find_sorted_column(query, term.at("expression"), names).value_or(names.size()))) {
        return out;
      }
    }
  }
  return out;
}

}  // namespace moldau::views
