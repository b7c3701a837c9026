#include "sql/views/lineage.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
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

constexpr std::string_view null_cell_name = "moldau null";

bool is_surely_null(std::string_view expression);

bool has_null_operand(std::string_view list, std::string_view separator) {
  const std::size_t size = find_outside(list, separator);
  return is_surely_null(list.substr(0, size)) ||
         (size != std::string_view::npos && has_null_operand(list.substr(size + separator.size()), separator));
}

bool has_only_null_branches(std::string_view choice) {
  constexpr std::string_view then = " THEN (";
  constexpr std::string_view otherwise = " ELSE ";
  constexpr std::string_view end = " END";
  for (std::size_t at = 0; (at = find_outside(choice, then)) != std::string_view::npos;) {
    choice.remove_prefix(at + then.size());
    const std::size_t size = find_outside(choice, ")");
    if (size == std::string_view::npos || !is_surely_null(choice.substr(0, size))) return false;
    choice.remove_prefix(size + 1);
  }
  if (!choice.starts_with(otherwise) || !choice.ends_with(end)) return false;
  while (choice.ends_with(end)) choice.remove_suffix(end.size());
  return is_surely_null(choice.substr(otherwise.size()));
}

/// Whether an expression of a lineage is null if the cell named `null_cell_name` is. An unknown form isn't.
bool is_surely_null(std::string_view expression) {
  static constexpr auto strict_functions = std::to_array<std::string_view>(
      {"+",      "-",          "*",         "/",         "//",    "%",        "||",       "abs",           "ceil",
       "floor",  "round",      "trunc",     "sqrt",      "pow",   "ln",       "lower",    "upper",         "trim",
       "length", "date_trunc", "date_diff", "date_part", "epoch", "epoch_ms", "strftime", "struct_extract"});
  if (expression == "NULL" || expression == fmt::format("'{}' field", null_cell_name)) return true;
  if (expression.starts_with("CASE ")) return has_only_null_branches(expression);
  const std::size_t open = find_outside(expression, "(");
  if (open == std::string_view::npos) return false;
  std::string_view inner = expression.substr(open + 1);
  if (inner.empty() || find_outside(inner, ")") != inner.size() - 1) return false;
  inner.remove_suffix(1);
  std::string name(expression.substr(0, open));
  if (name == "CAST" || name == "TRY_CAST") return is_surely_null(inner.substr(0, find_outside(inner, " AS ")));
  if (name.empty()) {
    for (const std::string_view comparison : {" = ", " != ", " < ", " <= ", " > ", " >= "}) {
      if (find_outside(inner, comparison) != std::string_view::npos) return has_null_operand(inner, comparison);
    }
    return is_surely_null(inner);
  }
  std::erase(name, '"');
  constexpr std::string_view schema = "system.main.";
  return name.starts_with(schema) &&
         std::ranges::contains(strict_functions, std::string_view(name).substr(schema.size())) &&
         has_null_operand(inner, ", ");
}

/// The cells of a `map` or a `pick` that depend on a cell of its input. Nothing if a null there may give a value.
std::optional<std::vector<std::size_t>> follow_through_map(const node& map, std::size_t width, std::size_t cell) {
  std::array<node, 2> nodes = {node{.kind = node_kind::input}, map};
  nodes[1].inputs = {0};
  std::vector<std::string> names(width);
  names.at(cell) = null_cell_name;
  const std::optional<lineage> traced = trace_lineage(nodes, 1, {&names, 1});
  if (!traced || traced->rows.contains(null_cell_name)) return std::nullopt;
  std::vector<std::size_t> out;
  for (std::size_t i = 0; i < traced->cells.size(); ++i) {
    if (!traced->cells[i].contains(null_cell_name)) continue;
    if (!is_surely_null(traced->cells[i])) return std::nullopt;
    out.push_back(i);
  }
  return out;
}

/// As `follow_through_map`, for a cell of any node's input.
std::optional<std::vector<std::size_t>> follow_cell(std::span<const node> nodes, const node& reader, std::size_t input,
                                                    std::size_t cell) {
  const std::size_t first_width = nodes[reader.inputs[0]].types.size();
  if (reader.kind == node_kind::map || reader.kind == node_kind::pick)
    return follow_through_map(reader, first_width, cell);
  if (reader.kind == node_kind::union_all) return std::vector{cell};
  if (cell < reader.key_count) return std::nullopt;
  const std::size_t place = cell - reader.key_count;
  if (reader.kind == node_kind::top && !std::ranges::contains(reader.order, place, &sort_column::column))
    return std::vector{place};
  if (reader.kind == node_kind::clock && cell > 0) return std::vector{cell - 1};
  if (reader.kind != node_kind::join) return std::nullopt;
  if (input == 0) return std::vector{place};
  const bool has_right_cells = reader.join <= join_kind::full || reader.join == join_kind::single;
  return has_right_cells ? std::vector{first_width - reader.key_count + place} : std::vector<std::size_t>();
}

}  // namespace

bool passes_null(std::span<const node> nodes, std::size_t index, std::size_t cell) {
  for (std::size_t reader = index + 1; reader < nodes.size(); ++reader) {
    for (std::size_t input = 0; input < nodes[reader].inputs.size(); ++input) {
      if (nodes[reader].inputs[input] != index) continue;
      const auto cells = follow_cell(nodes, nodes[reader], input, cell);
      if (!cells || !std::ranges::all_of(*cells, [&](std::size_t next) { return passes_null(nodes, reader, next); }))
        return false;
    }
  }
  return true;
}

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
