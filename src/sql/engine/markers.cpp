#include "sql/engine/markers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <ranges>
#include <vector>

#include "core/values/json.hpp"
#include "sql/engine/fallback_rules.hpp"
#include "sql/engine/planning_types.hpp"
#include "sql/query/column.hpp"

namespace moldau::sql::duck {
namespace {

constexpr std::string_view marker_prefix = "moldau:";

/// A mark repeats its operands, so nested marks grow exponentially. Larger syntax trees stay unmarked.
constexpr std::size_t repeated_bytes_max = std::size_t{256} << 10U;

/// Whether the expression can be a column's text, or a time that is cut from it.
bool may_pass_text(const tree& expression) {
  static const std::set<std::string_view> functions = {"->>",
                                                       "any_value",
                                                       "arg_max",
                                                       "arg_min",
                                                       "first",
                                                       "greatest",
                                                       "json_extract_string",
                                                       "last",
                                                       "least",
                                                       "max",
                                                       "max_by",
                                                       "min",
                                                       "min_by",
                                                       "nullif",
                                                       "struct_extract",
                                                       "if",
                                                       "ifnull",
                                                       "regexp_extract",
                                                       "split_part",
                                                       "trim"};
  const std::string_view kind = expression["class"].text();
  if (kind == "FUNCTION") return functions.contains(fold_case(expression["function_name"].text()));
  return kind == "COLUMN_REF" || kind == "OPERATOR" || kind == "CASE" || kind == "SUBQUERY" || kind == "WINDOW";
}

class query_marker {
 public:
  query_marker(syntax_trees& syntax, const marking& wanted) : syntax_(syntax), wanted_(wanted) {}

  tree mark(const tree& node) {
    // Its arguments must stay constants, and `name = value` is no comparison there.
    if (node["type"].text() == "TABLE_FUNCTION") return node;
    tree out = map_members(node, [&](const tree& member) { return mark(member); });
    const std::string_view kind = node["class"].text();
    if (node.find("select_list") != nullptr) return keep_names(node, out);
    if (wanted_.converts_operands) return convert_operands(out);
    if (node["type"].text() == "PIVOT") return keep_pivot_names(node, out);
    if (!wanted_.number_type.empty()) out = convert_numbers(out);
    if (const auto united = wanted_.unites_times ? unite_times(out) : std::nullopt) return *united;
    if (kind == "FUNCTION") return mark_function(out);
    if (kind == "WINDOW") return mark_function(convert_frame_order(out));
    if (kind == "CAST" && out["child"]["class"].text() != "CONSTANT")
      return with(out, "child", syntax_.make(make_marker(cast_marker, "$1"), {out["child"]}));
    // DuckDB can't print the plan of `json IN (SELECT text)`.
    if (kind == "SUBQUERY" && wanted_.loosens_text && may_pass_text(out["child"]))
      return with(out, "child", syntax_.make("moldau_json_operand($1, '')", {out["child"]}));
    if (kind == "BETWEEN" || (kind == "COMPARISON" && node["type"].text().contains("THAN")))
      return map_members(out, [&](const tree& operand) { return loosen(operand); });
    return out;
  }

 private:
  static bool is_number_constant(const tree& expression) {
    return expression["class"].text() == "CONSTANT" && string_literal(expression).is_null() &&
           expression["literal"]["kind"].text() != "NULL_LITERAL";
  }

  /// Whether the window's frame has a bound such as `RANGE 10 PRECEDING`.
  static bool has_distance(const tree& window, const char* bound) {
    return window[bound].text().starts_with("EXPR_") && window[bound].text().ends_with("_RANGE");
  }

  static bool has_number_distance(const tree& window) {
    return (has_distance(window, "start") && is_number_constant(window["start_expr"])) ||
           (has_distance(window, "end") && is_number_constant(window["end_expr"]));
  }

  /// A function such as `max` returns the loose text of its argument.
  static std::string make_number_marker() {
    return make_marker(number_marker, fmt::format("replace_type($1, NULL::{}, NULL::VARCHAR)", loose_text_type));
  }

  /// The binder leaves only the marker in the plan, unless the operand is JSON, or text that `takes_text` asks for.
  tree convert_number(const tree& operand, bool takes_text = true) {
    if (!may_pass_text(operand) || !operand["alias"].text().empty()) return operand;
    std::string marked = fmt::format("replace_type({}, NULL::JSON, NULL::{})", make_number_marker(), marked_text_type);
    if (takes_text) marked = fmt::format("replace_type({}, NULL::VARCHAR, NULL::{})", marked, marked_text_type);
    return syntax_.make(
        fmt::format("replace_type({}, NULL::{}, NULL::{})", marked, marked_text_type, wanted_.number_type),
        {takes_text ? operand : loosen(operand)});
  }

  tree convert_number_arguments(const tree& call) {
    static const std::set<std::string_view> of_numbers = {"%",
                                                          "*",
                                                          "**",
                                                          "/",
                                                          "//",
                                                          "^",
                                                          "abs",
                                                          "approx_quantile",
                                                          "avg",
                                                          "ceil",
                                                          "ceiling",
                                                          "corr",
                                                          "covar_pop",
                                                          "covar_samp",
                                                          "floor",
                                                          "fsum",
                                                          "ln",
                                                          "log",
                                                          "log10",
                                                          "mad",
                                                          "mean",
                                                          "median",
                                                          "percentile_cont",
                                                          "percentile_disc",
                                                          "pow",
                                                          "power",
                                                          "product",
                                                          "quantile",
                                                          "quantile_cont",
                                                          "quantile_disc",
                                                          "round",
                                                          "sign",
                                                          "sqrt",
                                                          "stddev",
                                                          "stddev_pop",
                                                          "stddev_samp",
                                                          "sum",
                                                          "to_timestamp",
                                                          "trunc",
                                                          "var_pop",
                                                          "var_samp",
                                                          "variance"};
    const std::string name = fold_case(call["function_name"].text());
    const bool has_number = std::ranges::any_of(
        call["arguments"].items(), [](const tree& argument) { return is_number_constant(argument["expression"]); });
    const bool may_take_times = name == "+" || name == "-" || name == "epoch_ms";
    const bool chooses = name == "if" || name == "ifnull" || name == "nullif" || name == "greatest" || name == "least";
    if (!of_numbers.contains(name) && !may_take_times && !(chooses && has_number)) return call;
    const bool takes_text = !may_take_times || has_number || wanted_.prefers_numbers;
    const auto convert_all = [&](const tree& list) {
      return map_members(list, [&](const tree& one) {
        return with(one, "expression", convert_number(one["expression"], takes_text));
      });
    };
    const bool is_percentile = name.starts_with("quantile") || name.starts_with("percentile");
    // WITHIN GROUP names the values in its ORDER BY.
    if (const tree& orders = call["order_bys"]; is_percentile && !orders["orders"].items().empty())
      return with(call, "order_bys", with(orders, "orders", convert_all(orders["orders"])));
    return with(call, "arguments", convert_all(call["arguments"]));
  }

  tree convert_numbers(const tree& node) {
    const std::string_view kind = node["class"].text();
    const auto convert = [&](const tree& operand) { return convert_number(operand); };
    if (kind == "FUNCTION") return convert_number_arguments(node);
    if (kind == "WINDOW") {
      if (!has_number_distance(node)) return convert_number_arguments(node);
      return with(convert_number_arguments(node), "orders", map_members(node["orders"], [&](const tree& order) {
                    return with(order, "expression", convert(order["expression"]));
                  }));
    }
    if (kind == "SUBQUERY" && node["comparison_type"].text().contains("THAN"))
      return with(node, "child", convert(node["child"]));
    // DuckDB can't print the plan of `json IN (SELECT number)`. The rule for comparisons removes this cast.
    if (kind == "SUBQUERY" && !wanted_.prefers_numbers && may_pass_text(node["child"]))
      return with(node, "child", syntax_.make("replace_type($1, NULL::JSON, NULL::BIGINT)", {node["child"]}));
    if (node["type"].text() == "OPERATOR_COALESCE" && std::ranges::any_of(node["children"].items(), is_number_constant))
      return with(node, "children", map_members(node["children"], convert));
    if (kind == "CASE" && is_number_constant(node["else_expr"])) {
      return with(node, "case_checks", map_members(node["case_checks"], [&](const tree& check) {
                    return with(check, "then_expr", convert(check["then_expr"]));
                  }));
    }
    if (kind != "BETWEEN" && (kind != "COMPARISON" || !node["type"].text().contains("THAN"))) return node;
    const std::vector<tree> sides = {node["left"], node["right"], node["lower"]};
    return map_members(node, [&](const tree& operand) { return convert_compared(operand, sides); });
  }

  /// JSON compares by its value anyway, also if it has words. The members of rows are compared in pairs.
  tree convert_compared(const tree& operand, const std::vector<tree>& sides) {
    if (operand["function_name"].text() == "row") {
      std::vector<tree> members;
      for (const tree& member : operand["arguments"].items()) {
        std::vector<tree> others;
        for (const tree& side : sides) {
          const auto items = side["arguments"].items();
          if (members.size() < items.size()) others.push_back(items[members.size()]["expression"]);
        }
        members.push_back(convert_compared(member["expression"], others));
      }
      return with_arguments(operand, members);
    }
    if (!may_pass_text(operand) || (!wanted_.prefers_numbers && std::ranges::none_of(sides, is_number_constant)))
      return operand;
    return syntax_.make(fmt::format("replace_type(replace_type({0}, NULL::VARCHAR, NULL::{1}), NULL::{1}, NULL::{2})",
                                    make_number_marker(), marked_text_type, wanted_.number_type),
                        {operand});
  }

  tree convert_operands(const tree& node) {
    const auto convert = [&](const tree& operand, const tree& other) {
      const bool is_needed = operand["class"].text() == "COLUMN_REF" && other["class"].text() != "CONSTANT";
      return is_needed ? convert_beside_time(operand, {other}) : operand;
    };
    if (node["class"].text() == "FUNCTION") return convert_time_arguments(node);
    if (node["class"].text() == "BETWEEN")
      return with(node, "input", convert(convert(node["input"], node["lower"]), node["upper"]));
    if (node["class"].text() != "COMPARISON" || !node["type"].text().contains("THAN")) return node;
    return with(node, "left", convert(node["left"], node["right"]));
  }

  tree convert_time_arguments(const tree& call) {
    static const std::set<std::string_view> of_times = {"age",     "day",    "dayname", "dayofweek", "epoch",
                                                        "hour",    "isodow", "minute",  "month",     "monthname",
                                                        "quarter", "second", "week",    "year"};
    // Their first argument names a unit.
    static const std::set<std::string_view> of_units = {"date_diff",  "date_part", "date_sub",
                                                        "date_trunc", "datediff",  "time_bucket"};
    const std::string name = fold_case(call["function_name"].text());
    if (!of_times.contains(name) && !of_units.contains(name)) return call;
    std::vector<tree> arguments;
    for (const tree& argument : call["arguments"].items()) arguments.push_back(argument["expression"]);
    // The third argument of `time_bucket` may be a time zone.
    const std::size_t end = name == "time_bucket" ? std::min<std::size_t>(2, arguments.size()) : arguments.size();
    for (std::size_t i = of_units.contains(name) ? 1 : 0; i < end; ++i) {
      if (arguments[i]["class"].text() == "COLUMN_REF")
        arguments[i] = convert_beside_time(arguments[i], {syntax_.make("NULL::TIMESTAMPTZ")});
    }
    return with_arguments(call, arguments);
  }

  /// `RANGE INTERVAL 1 DAY PRECEDING` computes with the order's values.
  tree convert_frame_order(const tree& window) {
    if (!wanted_.loosens_text || (!has_distance(window, "start") && !has_distance(window, "end"))) return window;
    if (has_number_distance(window)) return window;
    return with(window, "orders", map_members(window["orders"], [&](const tree& order) {
                  return with(order, "expression",
                              convert_beside_time(order["expression"], {syntax_.make("NULL::TIMESTAMPTZ")}));
                }));
  }

  tree loosen(const tree& operand) {
    if (!wanted_.loosens_text || !may_pass_text(operand) || !operand["alias"].text().empty()) return operand;
    return convert_text(operand, {}, loose_text_type);
  }

  tree convert_beside_time(const tree& operand, const std::vector<tree>& others) {
    return convert_text(operand, others, "TIMESTAMPTZ");
  }

  /// The binder leaves only the operand in the plan, unless `moldau_text_type` chooses it.
  tree convert_text(const tree& operand, std::vector<tree> others, std::string_view target) {
    others.insert(others.begin(), operand);
    if (values::to_json(tree::array(others)).size() > repeated_bytes_max) return operand;
    const tree type = with_arguments(syntax_.make("moldau_text_type(1)"), others);
    return syntax_.make(fmt::format("replace_type(replace_type(replace_type($1, NULL::{}, NULL::VARCHAR), "
                                    "NULL::VARCHAR, $2), NULL::{}, NULL::{})",
                                    loose_text_type, marked_text_type, target),
                        {operand, type});
  }

  /// The operands of which an expression returns one.
  std::vector<tree> unite_choices(const std::vector<tree>& choices) {
    const auto is_open = [](const tree& one) { return one["class"].text() != "CONSTANT" && !contains_star(one); };
    std::vector<tree> out;
    for (const tree& choice : choices) {
      std::vector<tree> others;
      for (const tree& other : choices) {
        if (&other != &choice && is_open(other)) others.push_back(other);
      }
      out.push_back(is_open(choice) && !others.empty() ? convert_beside_time(choice, others) : choice);
    }
    return out;
  }

  std::optional<tree> unite_times(const tree& node) {
    static const std::set<std::string_view> choosers = {"greatest", "least", "if", "ifnull", "list_value"};
    std::vector<tree> choices;
    if (node["type"].text() == "OPERATOR_COALESCE" || node["type"].text() == "ARRAY_CONSTRUCTOR") {
      choices.assign(node["children"].items().begin(), node["children"].items().end());
      return with(node, "children", tree::array(unite_choices(choices)));
    }
    if (node["class"].text() == "FUNCTION" && choosers.contains(fold_case(node["function_name"].text()))) {
      for (const tree& argument : node["arguments"].items()) choices.push_back(argument["expression"]);
      return with_arguments(node, unite_choices(choices));
    }
    if (node["class"].text() == "SUBQUERY" && !node["child"].is_null()) return unite_subquery(node);
    if (node["class"].text() != "CASE") return std::nullopt;
    for (const tree& check : node["case_checks"].items()) choices.push_back(check["then_expr"]);
    choices.push_back(node["else_expr"]);
    choices = unite_choices(choices);
    auto next = choices.begin();
    const tree checks =
        map_members(node["case_checks"], [&](const tree& check) { return with(check, "then_expr", *next++); });
    return with(with(node, "case_checks", checks), "else_expr", choices.back());
  }

  /// `x IN (SELECT y)`, and the same with `ANY` or `ALL`.
  std::optional<tree> unite_subquery(const tree& node) {
    const tree& operand = node["child"];
    if (operand["function_name"].text() == "row" || contains_class(operand, "WINDOW")) return std::nullopt;
    const tree item = with(syntax_.make("(SELECT 1)"), "subquery", node["subquery"]);
    tree items = syntax_.make_query("SELECT $1 FROM (FROM t) moldau_items(moldau_item)",
                                    {convert_beside_time(syntax_.make("moldau_item"), {operand})});
    items = with(items, "from_table", with(items["from_table"], "subquery", node["subquery"]));
    const tree converted = operand["class"].text() == "CONSTANT" ? operand : convert_beside_time(operand, {item});
    return with(with(node, "child", converted), "subquery", with(node["subquery"], "node", items));
  }

  tree widen(tree operand, int digits) {
    // The largest first, so that no result is widened again.
    for (const auto& [precision, scale] : std::views::reverse(wanted_.widened)) {
      operand = syntax_.make(fmt::format("replace_type($1, NULL::DECIMAL({},{}), NULL::DECIMAL({},{}))", precision,
                                         scale, std::min(precision + digits, decimal_precision_max),
                                         std::min(scale + digits, decimal_precision_max)),
                             {operand});
    }
    return wanted_.widened.empty() ? operand : syntax_.make(make_marker(cast_marker, "$1"), {operand});
  }

  tree mark_function(const tree& call) {
    const std::string name = fold_case(call["function_name"].text());
    // These take the names of their arguments, or their exact types.
    if (name.starts_with("struct_") || name == "row" || name == "unnest" || name == "typeof") return call;
    const bool is_percentile = name == "quantile_cont" || name == "percentile_cont";
    const int digits = is_percentile ? percentile_digits : name == "mad" ? 2 : name == "median" ? 1 : 0;
    const auto change_first = [&](const tree& list) {
      std::vector<tree> items(list.items().begin(), list.items().end());
      if (!items.empty()) items[0] = with(items[0], "expression", widen(items[0]["expression"], digits));
      return tree::array(items);
    };
    // WITHIN GROUP names the values in its ORDER BY.
    if (const tree& orders = call["order_bys"]; is_percentile && !orders["orders"].items().empty())
      return with(call, "order_bys", with(orders, "orders", change_first(orders["orders"])));
    // It also takes its format first, so loose text would fit both ways.
    if (const auto given = call["arguments"].items();
        name == "strftime" && wanted_.loosens_text && given.size() == 2 && may_pass_text(given[0]["expression"])) {
      const tree time = convert_beside_time(given[0]["expression"], {syntax_.make("NULL::TIMESTAMPTZ")});
      return with(call, "arguments", tree::array({with(given[0], "expression", time), given[1]}));
    }
    if (digits > 0) return with(call, "arguments", change_first(call["arguments"]));
    // One line in another encoding makes `_value` bytes, and a search in it should still work.
    const bool takes_text = wanted_.loosens_text && (is_search(name) || name == "lower" || name == "upper");
    return with(call, "arguments", map_members(call["arguments"], [&](const tree& argument) {
                  tree operand = loosen(argument["expression"]);
                  if (takes_text && argument["expression"]["class"].text() == "COLUMN_REF")
                    operand = syntax_.make(fmt::format("replace_type($1, NULL::BLOB, NULL::{})", header_type_name),
                                           {operand});
                  return with(argument, "expression", operand);
                }));
  }

  /// A column without an alias is named after its expression.
  tree keep_names(const tree& original, const tree& marked) {
    std::vector<tree> items;
    for (const tree& before : original["select_list"].items()) {
      const tree& after = marked["select_list"].items()[items.size()];
      const bool needs_name = before["alias"].text().empty() && before != after && !contains_star(before);
      items.push_back(needs_name ? with(after, "alias", syntax_.print_expression(before)) : after);
    }
    return with(marked, "select_list", tree::array(items));
  }

  /// Several aggregates without an alias lend their expressions to the columns' names.
  tree keep_pivot_names(const tree& original, const tree& marked) {
    const auto before = original["aggregates"].items();
    std::vector<tree> items(marked["aggregates"].items().begin(), marked["aggregates"].items().end());
    for (std::size_t i = 0; items.size() > 1 && i < items.size(); ++i) {
      if (before[i]["alias"].text().empty()) items[i] = with(items[i], "alias", syntax_.print_expression(before[i]));
    }
    return with(marked, "aggregates", tree::array(items));
  }

  /// The stars of a subquery make no columns here.
  static bool contains_star(const tree& node) {
    if (node["class"].text() == "STAR") return true;
    for (std::size_t i = 0; i < node.map_size(); ++i) {
      if (node.map_key(i).text() != "subquery" && contains_star(node.map_value(i))) return true;
    }
    return std::ranges::any_of(node.items(), contains_star);
  }

  syntax_trees& syntax_;
  const marking& wanted_;
};

}  // namespace

std::string make_marker(std::string_view name, std::string_view expression) {
  return fmt::format("CASE WHEN '{}{}' IS NOT NULL THEN {} END", marker_prefix, name, expression);
}

std::string mark_content(std::string_view expression, text_content content) {
  return make_marker(std::string(1, static_cast<char>('0' + std::to_underlying(content))), expression);
}

marker read_marker(const tree& expression) {
  const auto checks = expression["case_checks"].items();
  if (checks.size() != 1 || checks[0]["when_expr"]["children"].items().size() != 1) return {};
  const std::string_view text = string_literal(checks[0]["when_expr"]["children"].items()[0]).text();
  if (!text.starts_with(marker_prefix)) return {};
  marker out{.name = text.substr(marker_prefix.size()), .operand = checks[0]["then_expr"]};
  if (out.name.size() == 1) out.content = static_cast<text_content>(out.name[0] - '0');
  return out;
}

tree mark_query(syntax_trees& syntax, const tree& query, const marking& wanted) {
  return query_marker(syntax, wanted).mark(query);
}

}  // namespace moldau::sql::duck
