#include "sql/views/lineage.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <string_view>

#include "sql/query/names.hpp"
#include "sql/views/planner/syntax.hpp"

namespace moldau::views {
namespace {

/// The first place of `wanted` outside of quotes and of the brackets that open in the text.
std::size_t find_outside(std::string_view text, std::string_view wanted) {
  int depth = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (depth == 0 && text.substr(at).starts_with(wanted)) return at;
    const char letter = text[at];
    if (letter == '\'' || letter == '"') at = std::min(text.find(letter, at + 1), text.size());
    if (letter == '(' || letter == '[' || letter == '{') ++depth;
    if (letter == ')' || letter == ']' || letter == '}') --depth;
  }
  return std::string_view::npos;
}

/// Replaces each column in the expression by its own expression.
std::string substitute_cells(std::string_view text, std::span<const std::string> cells) {
  const std::string column_start = fmt::format("{}.c", row_alias);
  std::string out;
  while (!text.empty()) {
    std::size_t size = 1;
    if (text[0] == '\'' || text[0] == '"') size = std::min(text.find(text[0], 1), text.size() - 1) + 1;
    std::size_t column = cells.size();
    const char* end = nullptr;
    if (text.starts_with(column_start))
      end = std::from_chars(text.data() + column_start.size(), text.data() + text.size(), column).ptr;
    if (column < cells.size()) size = static_cast<std::size_t>(end - text.data());
    out += column < cells.size() ? std::string_view(cells[column]) : text.substr(0, size);
    text.remove_prefix(size);
  }
  return out;
}

/// The statement of a `map` is a chain of nested select lists, as `graph::add_map` writes them.
std::optional<lineage> trace_statement(std::string_view statement, const lineage& input) {
  if (statement == "SELECT * FROM moldau_input_0") return input;
  constexpr std::string_view select = "SELECT ";
  const std::string list_end = fmt::format("{}.w FROM (", row_alias);
  const std::size_t list_size = find_outside(statement, list_end);
  if (!statement.starts_with(select) || list_size == std::string_view::npos) return std::nullopt;
  std::string_view list = statement.substr(select.size(), list_size - select.size());
  statement.remove_prefix(list_size + list_end.size());
  const std::size_t inner_size = find_outside(statement, ")");
  if (inner_size == std::string_view::npos) return std::nullopt;
  const std::optional<lineage> inner = trace_statement(statement.substr(0, inner_size), input);
  if (!inner) return std::nullopt;

  lineage out{inner->rows, {}};
  if (const std::string_view rest = statement.substr(inner_size); rest != fmt::format(") {}", row_alias))
    out.rows += substitute_cells(rest, inner->cells);
  if (sql::fold_case(list).contains("unnest")) out.rows += substitute_cells(list, inner->cells);
  while (!list.empty()) {
    const std::string alias = fmt::format(" AS c{}, ", out.cells.size());
    const std::size_t size = find_outside(list, alias);
    if (size == std::string_view::npos) return std::nullopt;
    const std::string_view item = list.substr(0, size);
    const std::string cell = substitute_cells(item, inner->cells);
    const bool is_column = item.starts_with(row_alias) && item.find_last_not_of("0123456789") == row_alias.size() + 1;
    out.cells.push_back(is_column ? cell : "(" + cell + ")");
    list.remove_prefix(size + alias.size());
  }
  return out;
}

}  // namespace

std::optional<lineage> trace_lineage(std::span<const node> nodes, std::size_t index,
                                     std::span<const std::vector<std::string>> input_columns) {
  const node& one = nodes[index];
  if (one.kind == node_kind::input) {
    lineage out{fmt::format("input {}", one.source), {}};
    for (const std::string& name : input_columns[one.source])
      out.cells.push_back("(" + sql::quote_text(name) + " field)");
    return out;
  }
  if (one.kind != node_kind::map && one.kind != node_kind::pick) return std::nullopt;
  const std::optional<lineage> input = trace_lineage(nodes, one.inputs.at(0), input_columns);
  if (!input) return std::nullopt;
  if (one.kind == node_kind::map) return trace_statement(one.sql, *input);
  lineage out{input->rows, {}};
  for (const std::size_t column : one.picked) out.cells.push_back(input->cells.at(column));
  return out;
}

}  // namespace moldau::views
