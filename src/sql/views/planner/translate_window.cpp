#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "sql/views/errors.hpp"
#include "sql/views/planner/translator.hpp"
#include "sql/views/sort_key.hpp"

namespace moldau::views {
namespace {

/// In the order of `rank_kind`.
constexpr std::array<std::string_view, 3> rank_functions = {"row_number", "rank", "dense_rank"};

std::optional<rank_kind> find_rank_kind(std::string_view function) {
  const auto index = std::ranges::find(rank_functions, function) - rank_functions.begin();
  return index == std::ssize(rank_functions) ? std::nullopt : std::optional(static_cast<rank_kind>(index));
}

std::string_view describe_growth(const planned_node& top, bool has_groups) {
  if (!top.grows) return "";
  if (!top.is_append_only) return "; it grows for ever";
  if (top.rank != rank_kind::row_number) return "; it grows for ever if new ties or groups keep coming";
  return has_groups ? "; it grows for ever if new groups keep coming" : "";
}

}  // namespace

std::vector<order_term> translator::read_order(const syntax_tree& orders) {
  std::vector<order_term> out;
  for (const syntax_tree& one : orders) {
    out.push_back({one.at("expression"),
                   {.is_descending = text_of(one, "type") == "DESCENDING",
                    .has_nulls_first = text_of(one, "null_order").ends_with("FIRST")}});
  }
  return out;
}

node_id translator::add_top(node_id input, std::span<const syntax_tree> keys, std::span<const order_term> order,
                            std::int64_t limit, std::int64_t offset, rank_kind rank) {
  const bool has_ties = rank != rank_kind::row_number;
  // The stored row has the input's columns, and then the order's other expressions.
  const std::size_t width = nodes_.width(input);
  std::vector<term> terms = make_terms(keys);
  for (std::size_t i = 0; i < width; ++i) terms.push_back(column_term(i));
  std::vector<sort_column> columns;
  for (const order_term& one : order) {
    const term sorted = make_term(one.expression);
    columns.push_back(one.order);
    columns.back().column = sorted.column.value_or(terms.size() - keys.size());
    if (!sorted.column) terms.push_back(sorted);
  }
  const node_id keyed = nodes_.add_map(input, terms, {.key_count = keys.size()});
  const auto types = std::span(nodes_[keyed].types).subspan(keys.size());

  node_id id = 0;
  if (std::ranges::all_of(columns,
                          [&](const sort_column& one) { return find_sort_type(types[one.column]).has_value(); })) {
    id = nodes_.add(node_kind::top, {keyed});
    planned_node& made = nodes_[id];
    made.types.assign(types.begin(), types.end());
    made.types.emplace_back("BIGINT");
    made.key_count = keys.size();
    made.order = columns;
    made.limit = limit;
    made.offset = offset;
    made.rank = rank;
    made.description = fmt::format("top {}{}: keeps {}{}{}", limit, has_ties ? " with ties" : "",
                                   made.is_append_only ? "these rows" : "every row",
                                   keys.empty() ? "" : " of each group", describe_growth(made, !keys.empty()));
    made.is_append_only = made.origin == node_origin::constant;
  } else {
    std::vector<std::string> sorted;
    for (const sort_column& one : columns) {
      sorted.push_back(fmt::format("c{} {} NULLS {}", one.column, one.is_descending ? "DESC" : "ASC",
                                   one.has_nulls_first ? "FIRST" : "LAST"));
    }
    const std::string query = fmt::format(
        "SELECT {}{}() OVER (PARTITION BY w ORDER BY {}) AS n, w FROM moldau_input_0 i QUALIFY n BETWEEN {} AND {}",
        print_columns("i", types.size()), rank_functions.at(std::to_underlying(rank)), fmt::join(sorted, ", "),
        offset + 1, offset + limit);
    id = nodes_.add_recompute({keyed}, keys.size(), query, fmt::format("top {}", limit));
  }

  planned_node& made = nodes_[id];
  made.grows &= has_ties || !keys.empty();
  made.unique_keys = nodes_[input].unique_keys;
  column_list group;
  for (const syntax_tree& key : keys) {
    if (const auto column = column_index(key)) group.push_back(*column);
  }
  if (!has_ties && group.size() == keys.size()) {
    if (limit > 1) group.push_back(types.size());
    made.unique_keys.insert(made.unique_keys.begin(), std::move(group));
  }
  column_list picked = column_range(0, width);
  picked.push_back(types.size());
  return nodes_.add_pick(id, picked);
}

node_id translator::add_windows(node_id input, std::vector<syntax_tree>& items, const rank_limits& limits) {
  const auto is_window_call = [](const syntax_tree& part) { return text_of(part, "class") == "WINDOW"; };
  std::vector<syntax_tree*> calls;
  for (syntax_tree& item : items) {
    visit_objects(item, [&](syntax_tree& part) {
      if (is_window_call(part)) calls.push_back(&part);
      return !is_window_call(part);
    });
  }
  const auto partitions_of = [](const syntax_tree& call) {
    return call.at("partitions").get<std::vector<syntax_tree>>();
  };
  const auto replace_call = [](syntax_tree& call, std::size_t column) {
    const syntax_tree alias = call.at("alias");
    (call = make_column(column))["alias"] = alias;
  };

  for (const auto& [item, limit] : limits) {
    syntax_tree ranked = items.at(item);
    const auto rank = is_window_call(ranked) ? find_rank_kind(text_of(ranked, "function_name")) : std::nullopt;
    if (!rank) continue;
    // `QUALIFY` repeats a call that the select list has too.
    const auto is_same = [&](const syntax_tree* call) { return *call == ranked; };
    if (!ranked.at("arg_orders").empty() || !std::ranges::all_of(calls, is_same)) continue;
    const node_id top = add_top(input, partitions_of(ranked), read_order(ranked.at("orders")), limit, 0, *rank);
    for (syntax_tree* const call : calls) replace_call(*call, nodes_.width(input));
    return top;
  }

  // Windows with the same partitions share a node, which appends their values to the row.
  while (!calls.empty()) {
    const std::vector<syntax_tree> keys = partitions_of(*calls.front());
    const std::size_t width = nodes_.width(input);
    std::size_t column = width;
    std::string query = "SELECT " + print_columns(row_alias, width);
    std::set<std::string> names;
    for (syntax_tree*& call : calls) {
      if (partitions_of(*call) != keys) continue;
      query += syntax_.print_expression(*call) + ", ";
      names.insert(text_of(*call, "function_name"));
      replace_call(*std::exchange(call, nullptr), column++);
    }
    std::erase(calls, nullptr);
    const node_id keyed = nodes_.add_keyed(input, make_terms(keys), column_range(0, width));
    const node_id id =
        nodes_.add_recompute({keyed}, keys.size(), fmt::format("{}w FROM moldau_input_0 {}", query, row_alias),
                             fmt::format("window ({})", fmt::join(names, ", ")));
    nodes_[id].unique_keys = nodes_[input].unique_keys;
    input = id;
  }
  return input;
}

}  // namespace moldau::views
