#include <fmt/ranges.h>

#include <algorithm>

#include "sql/views/errors.hpp"
#include "sql/views/planner/translator.hpp"
#include "sql/views/sort_key.hpp"

namespace moldau::views {
namespace {

/// The index of the element, which is added if it is new.
template <typename T, typename Equal = std::equal_to<>>
std::size_t find_or_add(std::vector<T>& all, const T& wanted, Equal is_equal = {}) {
  const auto found = std::ranges::find_if(all, [&](const T& one) { return is_equal(one, wanted); });
  if (found != all.end()) return static_cast<std::size_t>(found - all.begin());
  all.push_back(wanted);
  return all.size() - 1;
}

/// Nothing if the call must be recomputed. The caller fills in the columns.
std::optional<aggregate_call> choose_call(std::string_view name, std::span<const std::string> types) {
  if (name == "count_star") return aggregate_call{call_kind::count_rows};
  if (name == "count") return aggregate_call{types.empty() ? call_kind::count_rows : call_kind::count};
  const bool is_max = is_any_of(name, {"max", "bool_or", "arg_max", "argmax", "max_by"});
  const bool has_order = is_any_of(name, {"arg_min", "argmin", "min_by", "arg_max", "argmax", "max_by"});
  // DuckDB itself adds `first` without an order, where a group has only one value. `check_query` refuses the user's.
  if (is_max || has_order || is_any_of(name, {"min", "bool_and", "any_value", "first"})) {
    if (types.size() != (has_order ? 2U : 1U) || !find_sort_type(types.back())) return std::nullopt;
    return aggregate_call{.kind = call_kind::first, .order = {.is_descending = is_max}};
  }
  const bool is_sum = is_any_of(name, {"sum", "count_if", "countif"});
  if (types.size() != 1 || (!is_sum && !is_any_of(name, {"avg", "mean"}))) return std::nullopt;
  const std::string& type = types[0];
  if (type == "DOUBLE") return aggregate_call{is_sum ? call_kind::float_sum : call_kind::float_average};
  aggregate_call call{is_sum ? call_kind::sum : call_kind::average};
  if (is_any_of(type, {"BOOLEAN", "TINYINT", "SMALLINT", "INTEGER", "BIGINT", "HUGEINT"})) return call;
  if (!type.starts_with("DECIMAL(") || !type.ends_with(')')) return std::nullopt;
  call.scale = std::stoi(type.substr(type.find(',') + 1));
  return call;
}

std::string find_result_type(const aggregate_call& call, std::span<const std::string> argument_types) {
  switch (call.kind) {
    case call_kind::count:
    case call_kind::count_rows:
      return "BIGINT";
    case call_kind::sum:
      return argument_types[0].starts_with("DECIMAL") ? fmt::format("DECIMAL(38,{})", call.scale) : "HUGEINT";
    case call_kind::first:
      return argument_types[0];
    default:
      return "DOUBLE";
  }
}

/// The value of `GROUPING(...)` in one grouping set.
int find_grouping_bits(const syntax_tree& call, std::span<const syntax_tree> set) {
  int bits = 0;
  for (const syntax_tree& child : call.at("children"))
    bits = bits * 2 + (std::ranges::find(set, child) == set.end() ? 1 : 0);
  return bits;
}

}  // namespace

node_id translator::add_groups(node_id input, const syntax_tree& select, const table_scope& scope,
                               std::vector<syntax_tree>& items) {
  std::vector<syntax_tree> keys;
  for (const syntax_tree& key : select.at("group_expressions")) keys.push_back(resolve(key, scope));
  // The result has the keys, the aggregates, and then the calls of GROUPING.
  std::vector<syntax_tree> calls;
  std::vector<syntax_tree> groupings;
  const auto is_grouping = [](const syntax_tree& part) { return text_of(part, "type") == "GROUPING_FUNCTION"; };
  const auto unnamed = [](syntax_tree part) {
    if (part.contains("alias")) part["alias"] = "";
    return part;
  };
  for (syntax_tree& item : items) {
    visit_objects(item, [&](syntax_tree& part) {
      // DuckDB casts that `first` to its argument's type, which `replace_row_numbers` may have changed.
      if (text_of(part, "class") == "CAST" && function_name(part.at("child")) == "first" &&
          part["child"].at("order_bys").at("orders").empty())
        part = syntax_tree(part["child"]);
      if (syntax_.is_aggregate(part)) find_or_add(calls, unnamed(part));
      return true;
    });
  }
  for (syntax_tree& item : items) {
    visit_objects(item, [&](syntax_tree& part) {
      if (!part.contains("class")) return true;
      const syntax_tree wanted = unnamed(part);
      auto column = static_cast<std::size_t>(std::ranges::find(keys, wanted) - keys.begin());
      if (syntax_.is_aggregate(part)) {
        column = keys.size() + find_or_add(calls, wanted);
      } else if (is_grouping(part)) {
        column = keys.size() + calls.size() + find_or_add(groupings, wanted);
      } else if (column == keys.size() || text_of(part, "class") == "CONSTANT") {
        if (column_index(part)) throw std::invalid_argument("a column is neither grouped nor aggregated");
        return true;
      }
      const syntax_tree alias = part.at("alias");
      (part = make_column(column))["alias"] = alias;
      return false;
    });
  }
  input = add_clock_columns(input, {&keys, &calls, &groupings});
  const auto sets = select.at("group_sets").get<std::vector<column_list>>();
  if (groupings.empty() && (sets.empty() || (sets.size() == 1 && sets[0].size() == keys.size())))
    return add_aggregate(input, keys, calls);

  const std::vector<std::string> key_types = nodes_.find_types(input, make_terms(keys));
  std::vector<node_id> branches;
  for (const column_list& set : sets) {
    std::vector<syntax_tree> set_keys;
    std::vector<term> terms;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      const bool is_grouped = std::ranges::find(set, i) != set.end();
      terms.push_back(is_grouped ? column_term(set_keys.size()) : term{"NULL::" + key_types[i]});
      if (is_grouped) set_keys.push_back(keys[i]);
    }
    for (std::size_t i = 0; i < calls.size(); ++i) terms.push_back(column_term(set_keys.size() + i));
    for (const syntax_tree& call : groupings)
      terms.push_back({fmt::format("{}::BIGINT", find_grouping_bits(call, set_keys))});
    branches.push_back(nodes_.add_map(add_aggregate(input, set_keys, calls), terms));
  }
  return nodes_.add_union(std::move(branches));
}

std::optional<node_id> translator::add_incremental_aggregate(node_id input, std::span<const syntax_tree> keys,
                                                             std::span<const syntax_tree> calls) {
  std::vector<term> cells;
  const auto add_cell = [&](const term& one) {
    return find_or_add(cells, one, [](const term& a, const term& b) { return a.text == b.text; });
  };
  std::vector<aggregate_call> chosen;
  std::vector<std::string> result_types;
  for (const syntax_tree& call : calls) {
    if (!call.at("order_bys").at("orders").empty() || call.at("export_state").get<bool>()) return std::nullopt;
    std::string name = function_name(call);
    std::vector<term> arguments = make_terms(arguments_of(call));
    if (!call.at("filter").is_null()) {
      if (arguments.empty()) {
        name = "count";
        arguments.push_back({"true"});
      }
      // All these aggregates skip a row whose first argument is null.
      arguments[0] = {
          fmt::format("CASE WHEN {} THEN {} END", syntax_.print_expression(call.at("filter")), arguments[0].text)};
    }
    const std::vector<std::string> types = nodes_.find_types(input, arguments);
    auto one = choose_call(name, types);
    if (!one) return std::nullopt;
    one->is_distinct = call.at("distinct");
    if (!arguments.empty()) {
      one->argument = add_cell(arguments.front());
      one->order.column = add_cell(arguments.back());
    }
    result_types.push_back(find_result_type(*one, types));
    chosen.push_back(*one);
  }

  std::vector<term> terms = make_terms(keys);
  terms.insert(terms.end(), cells.begin(), cells.end());
  const bool has_distinct = std::ranges::any_of(chosen, &aggregate_call::is_distinct);
  const node_id keyed = nodes_.add_map(input, terms, {.key_count = has_distinct ? terms.size() : keys.size()});
  const node_id id = nodes_.add(node_kind::aggregate, {keyed});
  planned_node& made = nodes_[id];
  made.key_count = keys.size();
  made.types = nodes_[keyed].types;
  made.types.resize(keys.size());
  made.types.insert(made.types.end(), result_types.begin(), result_types.end());
  const bool keeps_values =
      has_distinct || (!made.is_append_only && std::ranges::count(chosen, call_kind::first, &aggregate_call::kind) > 0);
  made.description = fmt::format(
      "{}: keeps {}{}{}", calls.empty() ? "DISTINCT" : "aggregate",
      keys.empty() ? "one entry" : "an entry for each group", keeps_values ? ", and each different value" : "",
      made.grows && (keeps_values || !keys.empty()) ? "; it grows for ever if new ones keep coming" : "");
  made.is_append_only &= calls.empty() || made.origin == node_origin::constant;
  made.calls = std::move(chosen);
  return id;
}

node_id translator::add_aggregate(node_id input, std::span<const syntax_tree> keys,
                                  std::span<const syntax_tree> calls) {
  auto id = add_incremental_aggregate(input, keys, calls);
  if (!id) {
    syntax_tree expressions = std::vector(keys.begin(), keys.end());
    for (const syntax_tree& call : calls) expressions.push_back(call);
    const std::set<std::size_t> used = used_columns(expressions);
    renumber_columns(expressions, [&](std::size_t column) {
      return static_cast<std::size_t>(std::distance(used.begin(), used.find(column)));
    });
    std::string items;
    for (const syntax_tree& expression : expressions) items += syntax_.print_expression(expression) + ", ";
    std::set<std::string> names;
    for (const syntax_tree& call : calls) names.insert(function_name(call));
    const std::string query = keys.empty() ? fmt::format("SELECT {}0::BIGINT FROM moldau_input_0 {}", items, row_alias)
                                           : fmt::format("SELECT {}w FROM moldau_input_0 {} GROUP BY w, {}", items,
                                                         row_alias, fmt::join(column_range(1, keys.size()), ", "));
    const node_id keyed = nodes_.add_keyed(input, make_terms(keys), column_list(used.begin(), used.end()));
    id = nodes_.add_recompute({keyed}, keys.size(), query, fmt::format("aggregate ({})", fmt::join(names, ", ")));
  }
  planned_node& made = nodes_[*id];
  made.has_empty_group = keys.empty();
  made.grows &= !keys.empty();
  made.unique_keys = {column_range(0, keys.size())};
  return *id;
}

}  // namespace moldau::views
