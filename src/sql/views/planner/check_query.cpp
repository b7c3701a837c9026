#include <algorithm>

#include "sql/query/names.hpp"
#include "sql/views/errors.hpp"
#include "sql/views/planner/bind_query.hpp"

namespace moldau::views {
namespace {

constexpr std::string_view order_remedy = "add an ORDER BY to it, such as ORDER BY _timestamp, _offset";

/// The expression for a call or a keyword that reads the clock.
std::optional<std::string> find_clock_spelling(const syntax_tree& part, std::string_view now) {
  std::string name = function_name(part);
  if (text_of(part, "class") == "COLUMN_REF" && part.at("column_names").size() == 1) {
    name = sql::fold_case(part.at("column_names")[0].get<std::string>());
    if (!is_any_of(name, {"current_timestamp", "current_date", "current_time", "localtimestamp", "localtime"}))
      return std::nullopt;
  }
  if (is_any_of(name, {"now", "current_timestamp", "get_current_timestamp", "transaction_timestamp"}))
    return std::string(now);
  if (is_any_of(name, {"today", "current_date"})) return fmt::format("CAST({} AS DATE)", now);
  if (is_any_of(name, {"localtimestamp", "current_localtimestamp"})) return fmt::format("CAST({} AS TIMESTAMP)", now);
  if (is_any_of(name, {"current_time", "get_current_time", "localtime", "current_localtime"}))
    return fmt::format("CAST(CAST({} AS TIMESTAMP) AS TIME)", now);
  return std::nullopt;
}

bool depends_on_order(std::string_view aggregate) {
  return is_any_of(aggregate,
                   {"first", "last", "arbitrary", "list", "array_agg", "string_agg", "group_concat", "listagg"});
}

void check_call(const sql_syntax& syntax, const syntax_tree& call) {
  const std::string name = function_name(call);
  if (syntax.is_unstable(name) && name != "error" && !find_clock_spelling(call, "")) {
    refuse(fmt::format("call {}(), whose result differs between calls", name),
           "compute the value before the record is written");
  }
  if (name == "age" && call.at("arguments").size() == 1)
    refuse("call age() with one argument", "compare the time with now(), as in born < now() - INTERVAL 18 YEAR");
  if (is_any_of(name, {"json_agg", "jsonb_agg", "json_group_array"}))
    refuse(fmt::format("call {}(), which has no order", name), "write to_json(list(x ORDER BY id))");
  if (depends_on_order(name) && call.at("order_bys").at("orders").empty())
    refuse(fmt::format("call {}() without an order", name),
           fmt::format("write {0}(x ORDER BY _timestamp), or {0}(DISTINCT x ORDER BY x)", name));
}

void check_window(const syntax_tree& window) {
  if (!window.at("orders").empty() || !window.at("arg_orders").empty()) return;
  const std::string name = sql::fold_case(text_of(window, "function_name"));
  const bool counts_rows = text_of(window, "start").ends_with("ROWS") || text_of(window, "end").ends_with("ROWS");
  if (counts_rows || depends_on_order(name) ||
      is_any_of(name, {"row_number", "ntile", "lag", "lead", "first_value", "last_value", "nth_value"}))
    refuse(fmt::format("call {}() over a window without an order", name), order_remedy);
}

void check_modifiers(const syntax_tree& modifiers) {
  const auto is_order = [](const syntax_tree& modifier) { return text_of(modifier, "type") == "ORDER_MODIFIER"; };
  if (std::any_of(modifiers.begin(), modifiers.end(), is_order)) return;
  for (const syntax_tree& modifier : modifiers) {
    if (text_of(modifier, "type") == "LIMIT_MODIFIER") refuse("have a LIMIT without an order", order_remedy);
    if (text_of(modifier, "type") == "DISTINCT_MODIFIER" && !modifier.at("distinct_on_targets").empty())
      refuse("have a DISTINCT ON without an order", order_remedy);
  }
}

/// Turns `coalesce(a, now()) > b` into a `CASE`, so that one side of a comparison has only the clock.
void split_coalesce(const sql_syntax& syntax, syntax_tree& comparison) {
  if (text_of(comparison, "class") != "COMPARISON") return;
  for (const char* const side : {"left", "right"}) {
    if (text_of(comparison.at(side), "type") != "OPERATOR_COALESCE") continue;
    const syntax_tree choices = comparison[side].at("children");
    if (choices.size() != 2 || uses_clock(choices[0]) || !uses_clock(choices[1])) continue;
    syntax_tree split = syntax.parse_expression("CASE WHEN NULL IS NOT NULL THEN NULL ELSE NULL END");
    split["alias"] = std::exchange(comparison["alias"], "");
    syntax_tree& check = split.at("case_checks").at(0);
    check.at("when_expr").at("children").at(0) = choices[0];
    (check.at("then_expr") = comparison)[side] = choices[0];
    (split.at("else_expr") = comparison)[side] = choices[1];
    comparison = std::move(split);
    return;
  }
}

}  // namespace

void check_query(const sql_syntax& syntax, const syntax_tree& query) {
  std::ignore = has_object(query, [&](const syntax_tree& part) {
    const std::string kind = text_of(part, "class");
    const std::string type = text_of(part, "type");
    if (kind == "FUNCTION") check_call(syntax, part);
    if (kind == "WINDOW") check_window(part);
    if (kind == "COLLATE") refuse("use COLLATE", "compare lower(x) or strip_accents(x)");
    if (type == "RECURSIVE_CTE_NODE") refuse("have a recursive WITH", "write a join for each level");
    if (type == "SHOW_REF") refuse("be a DESCRIBE, SHOW or SUMMARIZE", "give it a SELECT");
    if (text_of(part, "ref_type") == "POSITIONAL") refuse("have a POSITIONAL JOIN", "join on columns");
    if (part.contains("sample") && !part.at("sample").is_null())
      refuse("take a random sample", "filter by a hash, as in hash(id) % 100 = 0");
    if (part.contains("modifiers")) check_modifiers(part.at("modifiers"));
    return false;
  });
}

void replace_clock(const sql_syntax& syntax, syntax_tree& query, std::string_view now) {
  visit_objects(query, [&](syntax_tree& part) {
    syntax_tree marked;
    if (const auto spelling = find_clock_spelling(part, now)) {
      marked = syntax.parse_expression(*spelling);
    } else if (function_name(part) == "ago" && part.at("arguments").size() == 1) {
      marked = syntax.parse_expression(fmt::format("{} - CAST(NULL AS INTERVAL)", now));
      marked["arguments"][1]["expression"]["child"] = arguments_of(part)[0];
    } else {
      return true;
    }
    marked["alias"] = part.at("alias");
    part = std::move(marked);
    return false;
  });
  visit_objects(query, [&](syntax_tree& part) {
    if (now == clock_marker) split_coalesce(syntax, part);
    return true;
  });
  // It would turn the marker's failure into a null.
  if (has_object(query,
                 [](const syntax_tree& part) { return text_of(part, "type") == "OPERATOR_TRY" && uses_clock(part); }))
    refuse("use now() inside TRY", "put TRY only around the row's own time");
}

}  // namespace moldau::views
