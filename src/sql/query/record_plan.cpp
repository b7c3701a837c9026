#include "sql/query/record_plan.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <span>

#include "core/base/assert.hpp"
#include "core/values/json.hpp"
#include "sql/query/names.hpp"

namespace moldau::sql {
namespace {

using connect::value;

constexpr std::string_view input_marker = "moldau_record_input";

std::unexpected<error> refuse_query(std::string why) {
  return fail(errc::invalid_request, std::move(why));
}

std::unexpected<error> refuse_several_records() {
  return refuse_query(
      "the query sees one record at a time, so it can't have joins, subqueries, windows, WITH, UNION, DISTINCT, "
      "GROUP BY, ORDER BY or LIMIT");
}

result<value> parse_tree(engine& parser, const std::string& text) {
  MOLDAU_TRY_ASSIGN(const std::string json, parser.evaluate(fmt::format("json_serialize_sql({})", quote_text(text))));
  MOLDAU_TRY_ASSIGN(const value tree, values::parse_json(json));
  if (tree["error_type"].text() == "parser") return refuse_query(std::string(tree["error_message"].text()));
  if (tree["statements"].items().size() != 1) return refuse_query("the query must be exactly one SELECT");
  return tree["statements"].items()[0]["node"];
}

value with_member(const value& object, std::string_view name, const value& member) {
  std::vector<value::entry> entries;
  for (std::size_t i = 0; i < object.map_size(); ++i)
    entries.emplace_back(object.map_key(i), object.map_key(i).text() == name ? member : object.map_value(i));
  return value::map(entries);
}

result<void> check_clauses(const value& node) {
  const value& from = node["from_table"];
  if (node["type"].text() != "SELECT_NODE" || !node["modifiers"].items().empty() ||
      !node["cte_map"]["map"].items().empty() || !node["group_sets"].items().empty() ||
      node["aggregate_handling"].text() != "STANDARD_HANDLING" || !node["having"].is_null() ||
      !node["qualify"].is_null() || !node["sample"].is_null() || !from["sample"].is_null() ||
      from["type"].text() == "JOIN" || from["type"].text() == "SUBQUERY") {
    return refuse_several_records();
  }
  if (fold_case(from["table_name"].text()) == "record" && from["column_name_alias"].items().empty()) return {};
  return refuse_query("the query must read FROM record, as in SELECT * FROM record WHERE total > 100");
}

/// Reads the syntax tree of `json_serialize_sql`.
class record_planner {
 public:
  explicit record_planner(std::string_view alias) : table_(alias.empty() ? "record" : fold_case(alias)) {}

  result<record_plan> plan(engine& parser, const value& node) && {
    MOLDAU_TRY_ASSIGN(const value frame, parse_tree(parser, fmt::format("SELECT {} FROM {} AS {}", plan_.row_column,
                                                                        input_marker, quote_name(table_))));
    expressions_ = {frame["select_list"].items()[0]};
    collect_names(node, named_);
    for (const value& item : node["select_list"].items()) MOLDAU_TRY(add_item(item));
    MOLDAU_TRY(use_fields(node["where_clause"]));
    if (std::ranges::count(plan_.items, selected_item::kind::unnested, &selected_item::is) > 1)
      return refuse_query("the query can have only one unnest");
    plan_.expression_count = expressions_.size() - 1;
    const std::string tree =
        fmt::format(R"({{"error":false,"statements":[{{"node":{}}}]}})",
                    values::to_json(with_member(with_member(frame, "select_list", value::array(expressions_)),
                                                "where_clause", node["where_clause"])));
    MOLDAU_TRY_ASSIGN(const std::string text,
                      parser.evaluate(fmt::format("json_deserialize_sql({})", quote_text(tree))));
    const std::size_t at = text.find(input_marker);
    MOLDAU_ASSERT(at != std::string::npos);
    plan_.before_input = text.substr(0, at);
    plan_.after_input = text.substr(at + input_marker.size());
    return std::move(plan_);
  }

 private:
  static void collect_names(const value& node, std::set<std::string>& to) {
    if (node["class"].text() == "COLUMN_REF") to.insert(fold_case(node["column_names"].items()[0].text()));
    for (const value& item : node.items()) collect_names(item, to);
    for (std::size_t i = 0; i < node.map_size(); ++i) collect_names(node.map_value(i), to);
  }

  [[nodiscard]] std::vector<std::string> read_path(const value& reference) const {
    std::vector<std::string> path;
    for (const value& name : reference["column_names"].items()) path.emplace_back(name.text());
    if (path.size() > 1 && fold_case(path[0]) == table_) path.erase(path.begin());
    return path;
  }

  void use_field(std::span<const std::string> path) {
    std::vector<used_field>* siblings = &plan_.fields;
    for (std::size_t i = 0; i < path.size(); ++i) {
      auto found =
          std::ranges::find(*siblings, fold_case(path[i]), [](const auto& one) { return fold_case(one.name); });
      if (found == siblings->end()) {
        found = siblings->insert(found, {.name = path[i],
                                         .path = fmt::to_string(fmt::join(path.first(i + 1), ".")),
                                         .part = i == 0 ? find_record_part(path[i]) : record_part::row});
      }
      found->is_whole |= i + 1 == path.size();
      found->may_be_alias &= i == 0 && aliases_.contains(fold_case(path[i]));
      siblings = &found->children;
    }
  }

  result<void> use_fields(const value& node) {
    const std::string_view kind = node["class"].text();
    if (kind == "SUBQUERY" || kind == "WINDOW") return refuse_several_records();
    if (kind == "STAR" || kind == "POSITIONAL_REFERENCE" || kind == "PARAMETER")
      return refuse_query("an expression must name its fields; it can't have *, COLUMNS, #1 or parameters");
    if (kind == "COLUMN_REF") use_field(read_path(node));
    if (node["syntax_type"].text() == "LAMBDA_KEYWORD") collect_names(node["lhs"], aliases_);
    for (const value& item : node.items()) MOLDAU_TRY(use_fields(item));
    for (std::size_t i = 0; i < node.map_size(); ++i) MOLDAU_TRY(use_fields(node.map_value(i)));
    return {};
  }

  result<void> compute(const value& expression) {
    expressions_.push_back(expression);
    return use_fields(expression);
  }

  result<void> add_star(const value& star) {
    if (!star["qualified_exclude_list"].items().empty())
      return refuse_query("EXCLUDE takes only the names of the outermost fields");
    selected_item& item = plan_.items.emplace_back(selected_item{.is = selected_item::kind::star});
    if (const auto of = star["relation_name"].text(); !of.empty() && fold_case(of) != table_)
      item.path.emplace_back(of);
    for (const value& name : star["exclude_list"].items()) item.excluded.insert(fold_case(name.text()));
    for (const value& entry : star["rename_list"].items())
      item.renamed.emplace(fold_case(entry["key"]["column"].text()), entry["value"].text());
    for (const value& entry : star["replace_list"].items()) {
      item.replaced.emplace(fold_case(entry["key"].text()), item.replaced.size());
      MOLDAU_TRY(compute(entry["value"]));
    }
    return {};
  }

  result<void> add_item(const value& node) {
    using enum selected_item::kind;
    if (node["class"].text() == "STAR" && !node["columns"].boolean() && node["expr"].is_null()) return add_star(node);
    selected_item item{.name = std::string(node["alias"].text()), .path = read_path(node)};
    if (!item.path.empty()) {
      const record_part origin = find_record_part(item.path[0]);
      // A record keeps its key anyway.
      if (origin == record_part::key && item.path.size() == 1 && item.name.empty()) return {};
      const bool needs_engine = origin != record_part::row || aliases_.contains(fold_case(item.path[0])) ||
                                named_.contains(fold_case(item.name));
      if (!needs_engine) item.is = field;
      if (needs_engine && item.name.empty()) item.name = item.path.back();
    } else if (fold_case(node["function_name"].text()) == "unnest") {
      item.is = unnested;
    }
    if (item.is != field) MOLDAU_TRY(compute(node));
    if (item.is == computed && item.name.empty())
      return refuse_query("each computed column needs a name, as in price * 2 AS total");
    item.target = find_record_part(item.name);
    const bool is_routing = item.target == record_part::topic || item.target == record_part::timestamp;
    // Without AS, `SELECT *, _topic` is meant to add a field.
    if (item.target > record_part::value && (!is_routing || node["alias"].text().empty()))
      return refuse_query(fmt::format(
          "the query can set _key, _value, _topic and _timestamp with AS. To add {} as a field, give that column "
          "another name with AS",
          item.name));
    aliases_.insert(fold_case(node["alias"].text()));
    plan_.items.push_back(std::move(item));
    return {};
  }

  std::string table_;
  record_plan plan_;
  std::vector<value> expressions_;
  /// The first names of all references to columns.
  std::set<std::string> named_;
  std::set<std::string> aliases_ = {"current_date", "current_time", "current_timestamp", "localtime", "localtimestamp"};
};

}  // namespace

record_part find_record_part(std::string_view column_name) {
  static constexpr std::array<std::string_view, 9> names = {
      "", "_key", "_value", "_headers", "_topic", "_partition", "_offset", "_timestamp", "_operation"};
  static_assert(names.size() == static_cast<std::size_t>(record_part::operation) + 1);
  const auto found = std::ranges::find(names, fold_case(column_name));
  return found == names.end() ? record_part::row : static_cast<record_part>(found - names.begin());
}

result<record_plan> plan_record_query(engine& parser, const std::string& text) {
  MOLDAU_TRY(parser.split(text));
  MOLDAU_TRY_ASSIGN(const value node, parse_tree(parser, text));
  MOLDAU_TRY(check_clauses(node));
  return record_planner(node["from_table"]["alias"].text()).plan(parser, node);
}

}  // namespace moldau::sql
