#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sql/views/plan.hpp"

/// A new plan can start from the state of an earlier one, and so keep the history that its inputs have lost. The first
/// stateful nodes after the records take over their rows. All later nodes are computed again from those.
namespace moldau::views {

struct node_transfer {
  /// The node of the earlier plan.
  std::size_t source = 0;
  /// For each input: whether its rows come from that node's state, because the new input can't give them again.
  std::vector<bool> is_stored = {};
  /// For `latest`, `lookup` and the input of `top`: the earlier place of each cell. One beyond the last gives null.
  std::vector<std::size_t> cells = {};
  /// For an aggregate: the earlier call that has each call's value. Without one, only a count of rows is known.
  std::vector<std::optional<std::size_t>> calls = {};
};

struct state_transfer {
  /// By the new plan's nodes.
  std::map<std::size_t, node_transfer> nodes = {};
  /// Whether an added aggregate is null for the groups that exist already.
  bool has_unknown_values = false;
  /// Whether an added column is null in the rows that a `top` has kept.
  bool has_unknown_cells = false;
  /// The result's rows come from a join, which has forgotten any row with a null key. So the transfer is right only if
  /// it gives as many rows as the earlier plan had. The caller must check that.
  bool needs_row_count = false;
};

struct named_plan {
  const plan& planned;
  /// The names of each input's cells.
  std::vector<std::vector<std::string>> input_columns;
};

/// Both plans have the same inputs, and the new columns' types hold all values of the earlier ones. `is_same_query`
/// means that only those types differ. Nothing if the earlier state lacks something that the new result needs.
[[nodiscard]] std::optional<state_transfer> plan_transfer(const named_plan& before, const named_plan& after,
                                                          bool is_same_query);

}  // namespace moldau::views
