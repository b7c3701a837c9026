#include "sql/engine/typed/postgres_operators.hpp"

#include <fmt/format.h>

#include <map>
#include <set>

#include "sql/engine/statements.hpp"
#include "sql/engine/syntax_trees.hpp"

namespace moldau::sql::duck {
namespace {

/// DuckDB's setting `integer_division` would truncate a sum too, which is a `numeric` in PostgreSQL. The products
/// let the adapter read an operand's text as a number.
constexpr const char* division_pattern =
    "replace_type($1 * 1, NULL::HUGEINT, NULL::DOUBLE) // replace_type($2 * 1, NULL::HUGEINT, NULL::DOUBLE)";

struct operator_rewriter {
  tree rewrite(const tree& node) {
    tree out = map_members(node, [&](const tree& member) { return rewrite(member); });
    if (node["class"].text() == "FUNCTION" && out["arguments"].items().size() == 2) {
      if (const std::string pattern = choose_pattern(node["function_name"].text()); !pattern.empty()) {
        const auto operands = out["arguments"].items();
        return with(syntax.make(pattern, {operands[0]["expression"], operands[1]["expression"]}), "alias",
                    node["alias"]);
      }
    }
    if (node["type"].text() != "SELECT_NODE") return out;
    // A column without an alias is named after its expression.
    std::vector<tree> columns;
    for (const tree& original : node["select_list"].items()) {
      const tree& changed = out["select_list"].items()[columns.size()];
      const bool needs_name =
          changed != original && original["alias"].text().empty() && original["class"].text() != "STAR";
      columns.push_back(needs_name ? with(changed, "alias", syntax.print_expression(original)) : changed);
    }
    return with(out, "select_list", tree::array(columns));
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
  if (text.find_first_of("/\\") == std::string::npos) return text;
  operator_rewriter rewriter{syntax_trees(connection), text.contains('\\')};
  const tree query = rewriter.syntax.parse_query(text);
  const auto rewrite = [&] {
    rewriter.division_count = 0;
    const tree changed = rewriter.rewrite(query);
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
