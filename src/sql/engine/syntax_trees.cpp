#include "sql/engine/syntax_trees.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/values/json.hpp"
#include "sql/engine/statements.hpp"
#include "sql/query/names.hpp"

namespace moldau::sql::duck {
namespace {

tree fill_parameters(const tree& pattern, const std::vector<tree>& arguments) {
  if (pattern["class"].text() == "PARAMETER")
    return arguments.at(std::stoul(std::string(pattern["identifier"].text())) - 1);
  return map_members(pattern, [&](const tree& member) { return fill_parameters(member, arguments); });
}

}  // namespace

tree with(const tree& object, std::string_view name, const tree& member) {
  MOLDAU_ASSERT(object.find(name) != nullptr);
  std::vector<tree::entry> entries;
  entries.reserve(object.map_size());
  for (std::size_t i = 0; i < object.map_size(); ++i)
    entries.emplace_back(object.map_key(i), object.map_key(i).text() == name ? member : object.map_value(i));
  return tree::map(entries);
}

tree map_members(const tree& parent, const tree_function& change) {
  const auto apply = [&](const tree& member) {
    return member.map_size() > 0 || !member.items().empty() ? change(member) : member;
  };
  if (parent.kind() == connect::value_kind::array) {
    std::vector<tree> items;
    for (const tree& item : parent.items()) items.push_back(apply(item));
    return tree::array(items);
  }
  if (parent.kind() != connect::value_kind::map) return parent;
  std::vector<tree::entry> entries;
  entries.reserve(parent.map_size());
  for (std::size_t i = 0; i < parent.map_size(); ++i)
    entries.emplace_back(parent.map_key(i), apply(parent.map_value(i)));
  return tree::map(entries);
}

tree rename_function(const tree& call, std::string_view name) {
  return with(with(call, "function_name", name), "qualified_name", tree::map({{"path", tree::array({name})}}));
}

bool contains_class(const tree& root, std::string_view expression_class) {
  if (root["class"].text() == expression_class) return true;
  for (std::size_t i = 0; i < root.map_size(); ++i) {
    if (contains_class(root.map_value(i), expression_class)) return true;
  }
  return std::ranges::any_of(root.items(), [&](const tree& item) { return contains_class(item, expression_class); });
}

const tree& string_literal(const tree& expression) {
  static const tree none;
  if (fold_case(expression["type_expr"]["type_name"].text()) == "varchar") return string_literal(expression["child"]);
  return expression["literal"]["kind"].text() == "STRING" ? expression["literal"]["text"] : none;
}

tree syntax_trees::parse_query(std::string_view text) {
  const tree json = query_text(connection_, fmt::format("SELECT json_serialize_sql({})", quote_text(text)));
  const tree parsed = values::parse_json(json.text()).value_or(tree());
  return parsed["statements"].items().size() == 1 ? parsed["statements"].items()[0]["node"] : tree();
}

std::string syntax_trees::print_query(const tree& query) {
  const std::string json = fmt::format(R"({{"error":false,"statements":[{{"node":{}}}]}})", values::to_json(query));
  return std::string(query_text(connection_, fmt::format("SELECT json_deserialize_sql({})", quote_text(json))).text());
}

std::string syntax_trees::print_expression(const tree& expression) {
  return print_query(make_query("SELECT $1", {expression})).substr(std::string_view("SELECT ").size());
}

tree syntax_trees::make_query(const std::string& pattern, const std::vector<tree>& arguments) {
  tree& known = patterns_[pattern];
  if (known.is_null()) known = parse_query(pattern);
  MOLDAU_ASSERT(!known.is_null());
  return fill_parameters(known, arguments);
}

tree syntax_trees::make(const std::string& pattern, const std::vector<tree>& arguments) {
  return make_query("SELECT " + pattern, arguments)["select_list"].items()[0];
}

}  // namespace moldau::sql::duck
