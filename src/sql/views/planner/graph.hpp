#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sql/query/engine.hpp"
#include "sql/views/node.hpp"

namespace moldau::views {

using node_id = std::size_t;
using column_list = std::vector<std::size_t>;

/// The source of a node's changes.
enum class node_origin : std::uint8_t { constant, lookup, changing };

/// A node, and the facts about it that only the planner needs.
struct planned_node : node {
  /// A `map` or a `pick` as SQL: the text before and after its input's query.
  std::string sql_before = {};
  std::string sql_after = {};
  /// No two rows agree in all the columns of one of these lists.
  std::vector<column_list> unique_keys = {};
  node_origin origin = node_origin::changing;
  /// Whether its rows become more with each record, without any that removes them.
  bool grows = false;
  /// Whether its query has an `ORDER BY`, which the rows of a view don't keep.
  bool is_ordered = false;
  /// The line of a stateful node in `EXPLAIN`.
  std::string description = {};
};

/// An expression over a node's columns.
struct term {
  std::string text;
  /// If it is nothing but a column.
  std::optional<std::size_t> column = {};
  /// If it is nothing but a field of a column: that column, and a text that tells its fields apart.
  std::optional<std::pair<std::size_t, std::string>> field = {};
};

[[nodiscard]] term column_term(std::size_t index);
/// The columns from `first` on.
[[nodiscard]] column_list column_range(std::size_t first, std::size_t count);
/// The beginning of a select list, such as `l.c0 AS c2, l.c1 AS c3, `.
[[nodiscard]] std::string print_columns(std::string_view alias, std::size_t count, std::size_t first_name = 0);
/// The keys whose columns all have a new place, which is their index in `sources`.
[[nodiscard]] std::vector<column_list> move_keys(const std::vector<column_list>& keys,
                                                 const std::vector<std::optional<std::size_t>>& sources);

struct map_options {
  /// Empty for none.
  std::string condition = {};
  /// Whether a row can give several.
  bool has_unnest = false;
  /// See `node::key_count`.
  std::size_t key_count = 0;
};

/// The nodes of a plan, while it is built.
class graph {
 public:
  /// `engine` finds the types, and must outlive the graph.
  explicit graph(sql::engine& engine) : engine_(engine) {}

  /// The reference stays valid.
  [[nodiscard]] planned_node& operator[](node_id id) { return nodes_.at(id); }
  [[nodiscard]] std::size_t width(node_id id) const { return nodes_.at(id).types.size(); }

  /// A node whose origin, growth and removals are those of its inputs together. The caller fills in the rest.
  [[nodiscard]] node_id add(node_kind kind, std::vector<node_id> inputs);
  /// `query` has no weight.
  [[nodiscard]] node_id add_constant(const std::string& query);
  [[nodiscard]] node_id add_map(node_id input, std::span<const term> terms, const map_options& options = {});
  [[nodiscard]] node_id add_map(node_id input, std::string sql_before, std::string sql_after);
  [[nodiscard]] node_id add_pick(node_id input, const column_list& columns);
  [[nodiscard]] node_id add_union(std::vector<node_id> inputs);
  /// The input of a stateful operator: the keys, and then the columns.
  [[nodiscard]] node_id add_keyed(node_id input, std::vector<term> keys, const column_list& columns);
  /// `inputs` are keyed.
  [[nodiscard]] node_id add_recompute(std::vector<node_id> inputs, std::size_t key_count, std::string query,
                                      std::string_view subject);

  /// Notes the type of a record key with fields. These fields together are as unique as the key.
  void add_key_type(std::string type, std::size_t field_count) { key_types_[std::move(type)] = field_count; }

  /// The types of the terms over a node's rows.
  [[nodiscard]] std::vector<std::string> find_types(node_id input, std::span<const term> terms);

  /// The nodes that the result needs. Each chain of stateless ones becomes one, because every statement costs time.
  [[nodiscard]] std::vector<planned_node> finish(node_id result) const;

 private:
  /// The input's unique keys, as columns of the terms.
  [[nodiscard]] std::vector<column_list> find_unique_keys(const planned_node& input, std::span<const term> terms) const;

  sql::engine& engine_;
  std::map<std::string, std::size_t> key_types_;
  std::deque<planned_node> nodes_;
};

}  // namespace moldau::views
