#include "sql/engine/markers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <vector>

#include "sql/column.hpp"

namespace moldau::sql::duck {
namespace {

constexpr std::string_view marker_prefix = "moldau:";

/// Whether the expression can be a column's text. DuckDB binds a macro's argument twice, so others stay unmarked.
bool may_pass_text(const tree& expression) {
  static const std::set<std::string_view> functions = {
      "->>",   "any_value", "arg_max", "arg_min", "first",  "greatest", "json_extract_string", "last",
      "least", "max",       "max_by",  "min",     "min_by", "nullif",   "struct_extract"};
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
    const tree out = map_members(node, [&](const tree& member) { return mark(member); });
    const std::string_view kind = node["class"].text();
    if (node.find("select_list") != nullptr) return keep_names(node, out);
    if (wanted_.converts_operands) return convert_operands(out);
    if (kind == "FUNCTION" || kind == "WINDOW") return mark_function(out);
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
  tree convert_operands(const tree& node) {
    const auto convert = [&](const tree& operand, const tree& other) {
      const bool is_needed = operand["class"].text() == "COLUMN_REF" && other["class"].text() != "CONSTANT";
      return is_needed ? syntax_.make("moldau_text_operand($1, $2)", {operand, other}) : operand;
    };
    if (node["class"].text() == "BETWEEN")
      return with(node, "input", convert(convert(node["input"], node["lower"]), node["upper"]));
    if (node["class"].text() != "COMPARISON" || !node["type"].text().contains("THAN")) return node;
    return with(node, "left", convert(node["left"], node["right"]));
  }

  tree loosen(const tree& operand) {
    if (!wanted_.loosens_text || !may_pass_text(operand) || !operand["alias"].text().empty()) return operand;
    return syntax_.make("moldau_loosen($1, [$1])", {operand});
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
    const int digits = is_percentile ? 4 : name == "mad" ? 2 : name == "median" ? 1 : 0;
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
      const tree time = syntax_.make("moldau_text_operand($1, NULL::TIMESTAMPTZ)", {given[0]["expression"]});
      return with(call, "arguments", tree::array({with(given[0], "expression", time), given[1]}));
    }
    if (digits > 0) return with(call, "arguments", change_first(call["arguments"]));
    return with(call, "arguments", map_members(call["arguments"], [&](const tree& argument) {
                  return with(argument, "expression", loosen(argument["expression"]));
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

void refuse_loose_cast(duckdb_v2_cast_function_exec_info_handle, duckdb_v2_context_handle,
                       duckdb_v2_error_info_handle* failed) {
  duckdb_v2_error_info_set_code(*failed, DUCKDB_V2_ERROR_INPUT_INVALID);
  duckdb_v2_error_info_set_text(*failed, str("this type is only for planning"));
}

}  // namespace

std::string make_marker(std::string_view name, std::string_view expression) {
  return fmt::format("CASE WHEN '{}{}' IS NOT NULL THEN {} END", marker_prefix, name, expression);
}

std::string mark_content(std::string_view expression, text_content content) {
  return make_marker(std::to_string(std::to_underlying(content)), expression);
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

void register_loose_text(duckdb_v2_connection_handle connection) {
  const auto factory = get(duckdb_v2_connection_get_factory, connection);
  const owned<duckdb_v2_custom_type_handle, duckdb_v2_custom_type_destroy> type(
      get(duckdb_v2_custom_type_create, factory));
  call(duckdb_v2_custom_type_set_name, type, str(loose_text_type));
  call(duckdb_v2_custom_type_set_base_type, type, parse_type(factory, "VARCHAR"));
  call(duckdb_v2_connection_register_custom_type, connection, type);
  // A function that takes text gets text.
  for (const auto& [target, cost] : {std::pair("VARCHAR", 1), std::pair("TIMESTAMPTZ", 500)}) {
    const owned<duckdb_v2_cast_function_handle, duckdb_v2_cast_function_destroy> cast(
        get(duckdb_v2_cast_function_create, factory));
    call(duckdb_v2_cast_function_set_source_type, cast, parse_type(factory, loose_text_type));
    call(duckdb_v2_cast_function_set_target_type, cast, parse_type(factory, target));
    call(duckdb_v2_cast_function_set_implicit_cast_cost, cast, cost);
    call(duckdb_v2_cast_function_set_exec_callback, cast, &refuse_loose_cast);
    call(duckdb_v2_connection_register_cast_function, connection, cast);
  }
}

}  // namespace moldau::sql::duck
