#include "sql/views/type_dependence.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <vector>

#include "sql/views/lineage.hpp"

namespace moldau::views {
namespace {

/// A call, a cast or an expression in parentheses.
struct bracket_group {
  /// The text before it, which ends with a call's name.
  std::string_view before;
  /// Its text outside of quotes and of inner parentheses.
  std::string own = {};
  /// The last string in it, at any depth.
  std::string_view last_string = {};
  /// Whether the value of the widened cell is among its operands.
  bool has_value = false;

  [[nodiscard]] bool calls(std::string_view name) const {
    return before.ends_with(fmt::format(".{}", name)) || before.ends_with(fmt::format(".\"{}\"", name));
  }
  [[nodiscard]] bool has_any(std::initializer_list<std::string_view> parts) const {
    return std::ranges::any_of(parts, [&](std::string_view part) { return own.contains(part); });
  }
};

bool shows_type(const bracket_group& group, const widened_cell& cell) {
  static constexpr auto printers = std::to_array<std::string_view>(
      {"format", "printf", "to_json", "json_object", "json_array", "json_quote", "hash", "typeof"});
  if (group.calls("//") || group.calls("divide")) return cell.was_whole;
  return group.has_any({" AS VARCHAR", " AS JSON"}) ||
         std::ranges::any_of(printers, [&](std::string_view name) { return group.calls(name); });
}

/// Whether the group selects a part of a nested cell that can't have been widened.
bool selects_other_field(const bracket_group& group, const widened_cell& cell) {
  if (!group.calls("struct_extract") && !group.own.contains("[]")) return false;
  if (!can_have_fraction(cell.type)) return true;
  return std::ranges::any_of(std::array{"VARCHAR", "JSON", "BIGINT", "BOOLEAN"}, [&](const char* type) {
    return cell.type.contains(fmt::format("{} {}", group.last_string, type)) ||
           cell.type.contains(fmt::format("{}\" {}", group.last_string, type));
  });
}

/// Whether the group's result is the same for each type of its operands.
bool hides_type(const bracket_group& group) {
  return group.has_any({" = ", " != ", " < ", " <= ", " > ", " >= ", " IS ", " IN ", " BETWEEN ", " AS BIGINT",
                        " AS INTEGER", " AS SMALLINT", " AS TINYINT", " AS HUGEINT", " AS BOOLEAN", " AS TIMESTAMP",
                        " AS INTERVAL"});
}

/// `text` is from a `lineage`, in which the widened cell has the name `name`.
bool has_dependent_part(std::string_view text, std::string_view name, const widened_cell& cell) {
  std::vector<bracket_group> open(1);
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '\'' || text[at] == '"') {
      const std::size_t end = std::min(text.find(text[at], at + 1), text.size());
      const std::string_view quoted = text.substr(at + 1, end - at - 1);
      if (text[at] == '\'') open.back().last_string = quoted;
      open.back().has_value |= quoted == name;
      at = end;
    } else if (text[at] == '(') {
      open.push_back({text.substr(0, at)});
    } else if (text[at] != ')' || open.size() == 1) {
      open.back().own += text[at];
    } else {
      const bracket_group group = std::move(open.back());
      open.pop_back();
      if (!group.last_string.empty()) open.back().last_string = group.last_string;
      if (!group.has_value || selects_other_field(group, cell)) continue;
      if (shows_type(group, cell)) return true;
      open.back().has_value |= !hides_type(group);
    }
  }
  return false;
}

}  // namespace

bool can_have_fraction(std::string_view type) {
  return type.contains("DECIMAL") || type.contains("DOUBLE") || type.contains("FLOAT");
}

bool depends_on_types(const node& map, std::size_t width, std::span<const widened_cell> cells) {
  std::array<node, 2> nodes = {node{.kind = node_kind::input}, map};
  nodes[1].inputs = {0};
  constexpr std::string_view name = "moldau widened";
  return std::ranges::any_of(cells, [&](const widened_cell& cell) {
    std::vector<std::string> names(width);
    names.at(cell.index) = name;
    const auto traced = trace_lineage(nodes, 1, {&names, 1});
    const auto depends = [&](const std::string& text) { return has_dependent_part(text, name, cell); };
    return traced && (depends(traced->rows) || std::ranges::any_of(traced->cells, depends));
  });
}

}  // namespace moldau::views
