#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

/// The operators of a plan. Plans are stored with the numbers of these enums and the names of these members.
namespace moldau::views {

enum class node_kind : std::uint8_t {
  /// The rows of the plan's input `source`.
  input = 0,
  /// The rows of `sql`, in the first step.
  constant = 1,
  /// Runs `sql` on each step's rows.
  map = 2,
  /// Selects the cells `picked`.
  pick = 3,
  union_all = 4,
  /// A row for each group: its key, and the results of `calls`.
  aggregate = 5,
  /// The cells after the left key, and then those after the right key.
  join = 6,
  /// Each group's rows from `offset` on, up to `limit`, in the `order`: the cells after the key, and the row's number.
  top = 7,
  /// The cells after the first, while that one passes the `comparison` with the bound that `sql` computes from `now()`.
  clock = 8,
  /// Runs `sql` on all rows of each changed group. It gets the cells after the key, and the group's number as weight.
  recompute = 9,
};

enum class call_kind : std::uint8_t {
  /// Of the rows whose argument isn't null.
  count = 0,
  count_rows = 1,
  /// Of integers or decimals.
  sum = 2,
  average = 3,
  float_sum = 4,
  float_average = 5,
  /// The argument of the first row in an order: `min`, `max`, `arg_min` and `arg_max`.
  first = 6,
};

/// The indexes count the cells after the key.
struct sort_column {
  std::size_t column = 0;
  bool is_descending = false;
  bool has_nulls_first = false;
};

struct aggregate_call {
  call_kind kind = call_kind::count;
  std::size_t argument = 0;
  bool is_distinct = false;
  /// For `first`.
  sort_column order = {};
  /// For `average`: the digits after the argument's point.
  int scale = 0;
};

enum class join_kind : std::uint8_t {
  inner = 0,
  left = 1,
  full = 2,
  semi = 3,
  anti = 4,
  /// Each left row, and whether it has a match.
  mark = 5,
  /// A left join that fails at a second match.
  single = 6,
};

enum class comparison_kind : std::uint8_t {
  less = 0,
  less_or_equal = 1,
  greater = 2,
  greater_or_equal = 3,
  equal = 4,
  not_equal = 5,
};

/// The numbering of tied rows, as by the window function of that name.
enum class rank_kind : std::uint8_t {
  row_number = 0,
  rank = 1,
  dense_rank = 2,
};

struct node {
  node_kind kind = node_kind::input;
  /// Earlier nodes.
  std::vector<std::size_t> inputs = {};
  /// Of its rows' cells, in DuckDB's syntax.
  std::vector<std::string> types = {};
  /// Whether it never removes a row.
  bool is_append_only = false;

  /// A stateful operator groups its inputs by this many leading cells. A `map` gives that many of its cells the bytes
  /// of a key.
  std::size_t key_count = 0;
  std::size_t source = 0;
  std::string sql = {};
  std::vector<std::size_t> picked = {};
  std::vector<aggregate_call> calls = {};
  /// For `aggregate` and `recompute` without a key: the only group has a result although it has no rows.
  bool has_empty_group = false;

  join_kind join = join_kind::inner;
  /// For each cell of the key: whether null equals null.
  std::vector<bool> matches_null = {};
  /// A change of the right side doesn't revise earlier results.
  bool is_lookup = false;
  /// For a lookup whose left rows can be removed after the right side has changed.
  bool remembers_matches = false;

  std::vector<sort_column> order = {};
  std::int64_t offset = 0;
  std::int64_t limit = 0;
  rank_kind rank = rank_kind::row_number;
  comparison_kind comparison = comparison_kind::less;
};

/// The text of `plan::operators`. The last node is the result.
[[nodiscard]] std::string write_nodes(const std::vector<node>& nodes);
/// Throws `error`.
[[nodiscard]] std::vector<node> read_nodes(std::string_view text);

}  // namespace moldau::views
