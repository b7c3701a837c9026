#include <fmt/format.h>

#include "sql/query/names.hpp"
#include "sql/views/planner/bind_query.hpp"

namespace moldau::views {
namespace {

bool is_record_time(const syntax_tree& expression) {
  return text_of(expression, "class") == "COLUMN_REF" &&
         sql::fold_case(expression.at("column_names").back().get<std::string>()) == "_timestamp";
}

syntax_tree sibling_column(syntax_tree column, const char* name) {
  column["column_names"].back() = name;
  column["alias"] = "";
  return column;
}

/// Returns whether the order ends with `_timestamp`, and has been extended.
bool extend_order(syntax_tree& orders) {
  if (orders.empty() || !is_record_time(orders.back().at("expression"))) return false;
  const syntax_tree last = orders.back();
  for (const char* const name : {"_partition", "_offset"}) {
    orders.push_back(last);
    orders.back()["expression"] = sibling_column(last.at("expression"), name);
  }
  return true;
}

/// Only a `LIMIT` and a `DISTINCT ON` depend on ties.
bool extend_select(syntax_tree& select) {
  if (text_of(select, "aggregate_handling") != "STANDARD_HANDLING") return false;
  syntax_tree* orders = nullptr;
  bool chooses_rows = false;
  for (syntax_tree& modifier : select.at("modifiers")) {
    const std::string type = text_of(modifier, "type");
    if (type == "DISTINCT_MODIFIER" && modifier.at("distinct_on_targets").empty()) return false;
    if (type == "ORDER_MODIFIER") orders = &modifier.at("orders");
    chooses_rows |= type != "ORDER_MODIFIER";
  }
  return chooses_rows && orders != nullptr && extend_order(*orders);
}

bool extend_window(syntax_tree& window) {
  const bool has_own_order = extend_order(window.at("arg_orders"));
  // Ranks and frames of a RANGE give tied rows one value, which must stay so.
  const std::string name = sql::fold_case(text_of(window, "function_name"));
  const bool counts_rows = text_of(window, "start").ends_with("ROWS") || text_of(window, "end").ends_with("ROWS");
  const bool depends_on_ties = is_any_of(name, {"row_number", "ntile", "lag", "lead", "first_value"}) ||
                               (counts_rows && !name.contains("rank") && name != "cume_dist");
  return (depends_on_ties && extend_order(window.at("orders"))) || has_own_order;
}

bool extend_call(const sql_syntax& syntax, syntax_tree& call) {
  const bool is_ordered =
      is_any_of(function_name(call), {"arg_min", "argmin", "min_by", "arg_max", "argmax", "max_by"});
  if (!is_ordered) return extend_order(call.at("order_bys").at("orders"));
  if (call.at("arguments").size() < 2 || !is_record_time(call["arguments"][1].at("expression"))) return false;
  syntax_tree& time = call["arguments"][1]["expression"];
  // One number keeps the aggregate incremental. The milliseconds begin at bit 80, and the partition at bit 60.
  time = syntax.parse_expression(
      fmt::format("epoch_ms({})::HUGEINT * 1208925819614629174706176 + {}::HUGEINT * 1152921504606846976 + {}",
                  syntax.print_expression(time), syntax.print_expression(sibling_column(time, "_partition")),
                  syntax.print_expression(sibling_column(time, "_offset"))));
  return true;
}

}  // namespace

void break_ties(const sql_syntax& syntax, syntax_tree& query, const std::function<bool()>& is_valid) {
  visit_objects(query, [&](syntax_tree& part) {
    const std::string kind = text_of(part, "class");
    const bool is_select = text_of(part, "type") == "SELECT_NODE";
    if (!is_select && kind != "WINDOW" && kind != "FUNCTION") return true;
    if (!has_object(part, is_record_time)) return false;
    syntax_tree changed = part;
    if (!(is_select          ? extend_select(changed)
          : kind == "WINDOW" ? extend_window(changed)
                             : extend_call(syntax, changed)))
      return true;
    part.swap(changed);
    if (!is_valid()) part.swap(changed);
    return true;
  });
}

}  // namespace moldau::views
