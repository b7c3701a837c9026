#include "sql/engine/typed/postgres_operators.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "sql/engine/fallback_rules.hpp"
#include "sql/engine/statements.hpp"
#include "sql/engine/syntax_trees.hpp"
#include "sql/query/names.hpp"

namespace moldau::sql::duck {
namespace {

/// DuckDB's setting `integer_division` would truncate a sum of `bigint` too, which is a `numeric` in PostgreSQL.
/// The products let the adapter read an operand's text as a number.
constexpr const char* division_pattern =
    "replace_type($1 * 1, NULL::HUGEINT, NULL::DOUBLE) // replace_type($2 * 1, NULL::HUGEINT, NULL::DOUBLE)";

/// PostgreSQL's sum of smaller integers is a `bigint`. `$2` has the argument's type, and the binder then drops it.
constexpr const char* sum_pattern =
    "replace_type($1, NULL::HUGEINT, replace_type(replace_type(replace_type($2, NULL::BIGINT, NULL::HUGEINT), "
    "NULL::INTEGER, NULL::BIGINT), NULL::SMALLINT, NULL::BIGINT))";

/// Whether the syntax alone shows that it is a `jsonb`.
bool is_jsonb(const tree& expression) {
  static const std::set<std::string_view> makers = {"jsonb_agg", "jsonb_build_array", "jsonb_build_object",
                                                    "jsonb_concat", "to_jsonb"};
  return fold_case(expression["type_expr"]["type_name"].text()) == "jsonb" ||
         makers.contains(expression["function_name"].text());
}

/// The name of a column without an alias; empty if PostgreSQL has none for it.
std::string choose_column_name(const tree& expression) {
  const std::string_view kind = expression["class"].text();
  if (kind == "CAST") return choose_column_name(expression["child"]);
  if (kind == "COLUMN_REF") return std::string(expression["column_names"].items().back().text());
  if (kind == "CASE") return "case";
  if (expression["type"].text() == "OPERATOR_COALESCE") return "coalesce";
  if (expression["subquery_type"].text() == "EXISTS") return "exists";
  if (const auto columns = expression["subquery"]["node"]["select_list"].items();
      expression["subquery_type"].text() == "SCALAR" && columns.size() == 1) {
    const std::string_view alias = columns[0]["alias"].text();
    return alias.empty() ? choose_column_name(columns[0]) : std::string(alias);
  }
  std::string_view name = expression["function_name"].text();
  if (name.empty() || name[0] < 'a' || name[0] > 'z') return "";
  if (name.starts_with("moldau_")) name.remove_prefix(name.find('_') + 1);
  // The parser turns `extract` into `date_part`, with the part in capitals.
  if (const auto arguments = expression["arguments"].items(); name == "date_part" && !arguments.empty()) {
    const std::string_view part = string_literal(arguments[0]["expression"]).text();
    if (fold_case(part) != part) return "extract";
  }
  return std::string(name == "count_star" ? "count" : name);
}

struct operator_rewriter {
  tree rewrite(const tree& node, bool is_outermost = false) {
    tree out = map_members(node, [&](const tree& member) {
      const bool is_pivot_list = node["type"].text() == "PIVOT" && &member == &node["aggregates"];
      const bool was_in_pivot = std::exchange(is_in_pivot, is_in_pivot || is_pivot_list);
      const tree changed = rewrite(member);
      is_in_pivot = was_in_pivot;
      return changed;
    });
    if (node["class"].text() == "FUNCTION" || node["class"].text() == "WINDOW") {
      const tree call = rewrite_call(out);
      return call.is_null() ? out : with(call, "alias", node["alias"]);
    }
    if (node["type"].text() != "SELECT_NODE") return out;
    std::vector<tree> columns;
    for (const tree& original : node["select_list"].items()) {
      const tree changed = expand_series(out["select_list"].items()[columns.size()]);
      std::string name(original["alias"].text());
      if (name.empty() && original["class"].text() != "STAR" && original["class"].text() != "COLUMN_REF") {
        if (is_outermost || changed != original) name = choose_column_name(original);
        if (name.empty() && changed != original) name = is_outermost ? "?column?" : syntax.print_expression(original);
      }
      columns.push_back(name.empty() ? changed : with(changed, "alias", name));
    }
    return with(out, "select_list", tree::array(columns));
  }

  /// In a select list, PostgreSQL's series gives rows, and DuckDB's gives a list.
  tree expand_series(const tree& column) {
    if (column["class"].text() == "CAST") return with(column, "child", expand_series(column["child"]));
    if (column["function_name"].text() != "generate_series") return column;
    return syntax.make("unnest($1)", {with(column, "alias", "")});
  }

  /// Null if DuckDB's function has the same result.
  tree rewrite_call(const tree& call) {
    const std::string_view name = call["function_name"].text();
    std::vector<tree> arguments;
    for (const tree& argument : call["arguments"].items()) arguments.push_back(argument["expression"]);
    if (name == "sum" && arguments.size() == 1 && !is_in_pivot) {
      const tree sum = with(call, "alias", "");
      return syntax.make(sum_pattern,
                         {sum, with_arguments(rename_function(sum, "max"), {syntax.make("$1 * 1", arguments)})});
    }
    if (call["class"].text() == "WINDOW") return {};
    if (name == "||" && std::ranges::any_of(arguments, is_jsonb)) return syntax.make("jsonb_concat($1, $2)", arguments);
    std::string pattern = choose_call_pattern(name, arguments);
    if (pattern.empty() && arguments.size() == 2) pattern = choose_pattern(name);
    return pattern.empty() ? tree() : syntax.make(pattern, arguments);
  }

  static std::string choose_call_pattern(std::string_view name, const std::vector<tree>& arguments) {
    const auto list_arguments = [&](const auto& write) {
      std::string out;
      for (std::size_t i = 0; i < arguments.size(); ++i)
        out += (i == 0 ? "" : ", ") + write(i, fmt::format("${}", i + 1));
      return out;
    };
    if (name == "json_build_array")
      return "json_array(" + list_arguments([](std::size_t, const std::string& each) { return each; }) + ")";
    if (name == "json_build_object") {
      const auto write = [](std::size_t i, const std::string& each) { return i % 2 == 0 ? each + "::TEXT" : each; };
      return "json_object(" + list_arguments(write) + ")";
    }
    const std::string first = arguments.empty() ? "" : fold_case(string_literal(arguments[0]).text());
    if (name == "format" && first.contains("%s")) {
      const auto write = [](std::size_t, const std::string& each) { return "concat(" + each + ")"; };
      return "printf(" + list_arguments(write) + ")";
    }
    // PostgreSQL's parts of a time aren't integers, so they keep their fractions, also in a division.
    if (name != "date_part" || arguments.size() != 2 || first.empty()) return "";
    if (first == "second" || first == "seconds") return "date_part('microseconds', $2) / 1e6";
    if (first == "millisecond" || first == "milliseconds") return "date_part('microseconds', $2) / 1e3";
    return "date_part($1, $2)::DOUBLE";
  }

  std::string choose_pattern(std::string_view name) {
    static const std::map<std::string_view, std::string_view> matches = {
        {"~~", "like"}, {"!~~", "not_like"}, {"~~*", "ilike"}, {"!~~*", "not_ilike"}};
    if (name == "/") return kept_divisions.contains(division_count++) ? "" : division_pattern;
    return has_backslash && matches.contains(name) ? fmt::format(R"({}_escape($1, $2, '\'))", matches.at(name)) : "";
  }

  syntax_trees syntax;
  bool has_backslash = false;
  /// The numbers of the divisions that stay as they are.
  std::set<std::size_t> kept_divisions = {};
  std::size_t division_count = 0;
  /// Each expression after a pivot's `USING` may have only one aggregate.
  bool is_in_pivot = false;
};

/// `//` takes no interval, and only the binder knows an operand's type.
bool divides_interval(duckdb_v2_connection_handle connection, const std::string& text) {
  const auto bound = catch_errors([&] {
    duckdb_v2_schema_handle columns = nullptr;
    call(duckdb_v2_statement_bind, connection, parse_statement(connection, text), &columns, nullptr);
    duckdb_v2_schema_destroy(&columns);
  });
  return !bound && bound.error().message.contains("'//(INTERVAL");
}

}  // namespace

std::string use_postgres_operators(duckdb_v2_connection_handle connection, const std::string& text) {
  operator_rewriter rewriter{syntax_trees(connection), text.contains('\\')};
  const tree query = rewriter.syntax.parse_query(text);
  const auto rewrite = [&] {
    rewriter.division_count = 0;
    const tree changed = rewriter.rewrite(query, true);
    return changed == query ? text : rewriter.syntax.print_query(changed);
  };
  std::string out = query.is_null() ? text : rewrite();
  const std::size_t divisions = rewriter.division_count;
  if (divisions == 0 || !divides_interval(connection, out)) return out;
  for (std::size_t i = 0; i < divisions; ++i) rewriter.kept_divisions.insert(i);
  for (std::size_t i = 0; i < divisions; ++i) {
    rewriter.kept_divisions.erase(i);
    if (divides_interval(connection, rewrite())) rewriter.kept_divisions.insert(i);
  }
  return rewrite();
}

}  // namespace moldau::sql::duck
