#include <fmt/ranges.h>

#include <algorithm>

#include "sql/views/errors.hpp"
#include "sql/views/planner/translator.hpp"

namespace moldau::views {
namespace {

/// DuckDB's name for the distinct values that a correlated subquery gets from the outer rows.
constexpr std::string_view outer_values_prefix = "__duckdb_delim_dedup_";

bool is_window(const syntax_tree& expression) {
  return text_of(expression, "class") == "WINDOW";
}

bool is_unnest(const syntax_tree& expression) {
  return is_any_of(function_name(expression), {"unnest", "unlist"});
}

/// DuckDB numbers the outer rows of a correlated subquery, to tell them apart. Their own values do that too, and are
/// the same in each step. `check_query` refuses such a call of the user's.
void replace_row_numbers(const sql_syntax& syntax, std::vector<syntax_tree>& items) {
  for (syntax_tree& item : items) {
    if (!is_window(item) || text_of(item, "function_name") != "row_number") continue;
    if (!item.at("orders").empty() || !item.at("arg_orders").empty()) continue;
    syntax_tree identity = syntax.parse_expression("row(0)");
    for (const syntax_tree& other : items) {
      if (!is_window(other)) identity["arguments"].push_back({{"name", ""}, {"expression", other}});
    }
    item = std::move(identity);
  }
}

std::int64_t read_row_count(const syntax_tree& modifier, const char* member) {
  const auto number = read_integer(modifier.at(member));
  if (!number || *number < 0 || *number > 1'000'000 || text_of(modifier, "limit_type") != "ROW_COUNT")
    refuse("have this LIMIT or OFFSET", "give it a LIMIT, and write both as whole numbers up to 1000000");
  return *number;
}

}  // namespace

node_id translator::translate_query(const syntax_tree& query, const rank_limits& limits) {
  const auto outer_tables = defined_tables_;
  for (const syntax_tree& entry : query.at("cte_map").at("map")) define_table(entry);
  const node_id rows =
      text_of(query, "type") == "SELECT_NODE" ? translate_select(query, limits) : translate_set_operation(query);
  defined_tables_ = outer_tables;
  return rows;
}

void translator::define_table(const syntax_tree& entry) {
  const std::string name = text_of(entry, "key");
  const syntax_tree& query = entry.at("value").at("query_node");
  const node_id rows = translate_query(query);
  defined_tables_[name] = rows;
  if (!name.starts_with(outer_values_prefix) || !query.contains("from_table")) return;
  const syntax_tree& from = query.at("from_table");
  if (text_of(from, "type") != "BASE_TABLE" || !query.at("where_clause").is_null()) return;
  const table_scope outer = translate_named_table(from);
  outer_values found{outer.rows, {}};
  for (const syntax_tree& item : query.at("select_list")) {
    const auto column = column_index(resolve(item, outer));
    if (!column) return;
    found.columns.push_back(*column);
  }
  outer_values_[rows] = std::move(found);
}

node_id translator::translate_set_operation(const syntax_tree& query) {
  const std::string operation = text_of(query, "setop_type");
  if (!query.at("modifiers").empty()) throw std::invalid_argument("a set operation has modifiers");
  std::vector<node_id> inputs;
  for (const syntax_tree& child : query.at("children")) inputs.push_back(translate_query(child));
  const column_list columns = column_range(0, nodes_.width(inputs.at(0)));
  const bool keeps_equal_rows = query.at("setop_all");
  std::vector<syntax_tree> keys;
  for (const std::size_t column : columns) keys.push_back(make_column(column));
  if (operation == "UNION") {
    const node_id all = nodes_.add_union(std::move(inputs));
    return keeps_equal_rows ? all : add_aggregate(all, keys, {});
  }
  std::vector<std::string> selects;
  for (node_id& input : inputs) {
    input = nodes_.add_keyed(input, make_terms(keys), columns);
    selects.push_back(fmt::format("SELECT * FROM moldau_input_{}", selects.size()));
  }
  const std::string separator = fmt::format(" {}{} ", operation, keeps_equal_rows ? " ALL" : "");
  return nodes_.add_recompute(std::move(inputs), keys.size(), fmt::format("{}", fmt::join(selects, separator)),
                              operation);
}

node_id translator::add_filter(node_id input, const std::vector<syntax_tree>& conjuncts) {
  const std::size_t width = nodes_.width(input);
  const auto keep_rows = [&](const std::vector<syntax_tree>& conditions) {
    if (conditions.empty()) return;
    std::vector<term> columns;
    for (std::size_t i = 0; i < width; ++i) columns.push_back(column_term(i));
    std::string text;
    for (const syntax_tree& one : conditions) text += (text.empty() ? "" : " AND ") + syntax_.print_expression(one);
    input = nodes_.add_map(input, columns, {.condition = text});
  };
  std::vector<syntax_tree> plain;
  std::vector<syntax_tree> timed;
  for (const syntax_tree& conjunct : conjuncts) {
    if (!is_clock_comparison(conjunct)) (uses_clock(conjunct) ? timed : plain).push_back(conjunct);
  }
  // The clock stores fewer rows after the other conditions.
  keep_rows(plain);
  for (const syntax_tree& conjunct : conjuncts) {
    if (is_clock_comparison(conjunct)) input = add_clock(input, conjunct);
  }
  input = add_clock_columns(input, {&timed});
  keep_rows(timed);
  return input;
}

node_id translator::translate_select(const syntax_tree& select, const rank_limits& limits) {
  if (!select.at("having").is_null() || !select.at("qualify").is_null())
    throw std::invalid_argument("a SELECT has HAVING or QUALIFY");
  const table_scope from = translate_table(select.at("from_table"), select.at("where_clause"));
  node_id rows = add_filter(from.rows, split_conjuncts(resolve(select.at("where_clause"), from)));

  // The modifiers' expressions become further items.
  std::vector<syntax_tree> items;
  for (const syntax_tree& item : select.at("select_list")) items.push_back(resolve(item, from));
  replace_row_numbers(syntax_, items);
  const std::size_t width = items.size();
  const auto add_item = [&](const syntax_tree& expression) {
    syntax_tree resolved = resolve(expression, from);
    const auto index = static_cast<std::size_t>(std::ranges::find(items, resolved) - items.begin());
    if (index == items.size()) items.push_back(std::move(resolved));
    return make_column(index);
  };
  std::optional<std::vector<syntax_tree>> distinct;
  std::vector<order_term> order;
  const syntax_tree* limit = nullptr;
  for (const syntax_tree& modifier : select.at("modifiers")) {
    if (text_of(modifier, "type") == "DISTINCT_MODIFIER") {
      const syntax_tree& targets = modifier.at("distinct_on_targets");
      distinct.emplace();
      for (const syntax_tree& target : targets.empty() ? select.at("select_list") : targets)
        distinct->push_back(add_item(target));
    } else if (text_of(modifier, "type") == "ORDER_MODIFIER") {
      order = read_order(modifier.at("orders"));
    } else {
      limit = &modifier;
    }
  }
  if (distinct || limit != nullptr) {
    for (order_term& one : order) one.expression = add_item(one.expression);
  }

  const auto has = [&](const std::function<bool(const syntax_tree&)>& matches) {
    return std::ranges::any_of(items, [&](const syntax_tree& item) { return has_object(item, matches); });
  };
  if (!select.at("group_sets").empty() || has([&](const syntax_tree& part) { return syntax_.is_aggregate(part); }))
    rows = add_groups(rows, select, from, items);
  rows = add_clock_columns(rows, {&items});
  const bool has_unnest = has(is_unnest);
  if (has(is_window)) rows = add_windows(rows, items, distinct || limit != nullptr ? rank_limits{} : limits);
  rows = nodes_.add_map(rows, make_terms(items), {.has_unnest = has_unnest});

  if (distinct) {
    std::vector<syntax_tree> columns;
    for (std::size_t i = 0; i < items.size(); ++i) columns.push_back(make_column(i));
    const bool is_whole_row = std::ranges::all_of(
        columns, [&](const syntax_tree& one) { return std::ranges::find(*distinct, one) != distinct->end(); });
    rows = is_whole_row ? add_aggregate(rows, columns, {}) : add_top(rows, *distinct, order, 1);
  }
  if (limit != nullptr) {
    if (order.empty() && nodes_[rows].is_ordered)
      refuse("have this LIMIT", "write it in the same SELECT as its ORDER BY");
    const std::int64_t offset = limit->at("offset").is_null() ? 0 : read_row_count(*limit, "offset");
    rows = add_top(rows, {}, order, read_row_count(*limit, "limit"), offset);
  }
  rows = nodes_.add_pick(rows, column_range(0, width));
  nodes_[rows].is_ordered |= !order.empty();
  return rows;
}

}  // namespace moldau::views
