#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sql/views/node.hpp"

namespace moldau::views {

/// Texts that say how a node's rows come from an input's records. They are equal in two plans only if the rows are.
struct lineage {
  /// The input, and each condition and `unnest` on the way.
  std::string rows;
  /// Each cell as an expression over the input's columns.
  std::vector<std::string> cells;
};

/// `input_columns` has the names of each input's cells. Nothing unless only filters and expressions lie between the
/// node and an input.
[[nodiscard]] std::optional<lineage> trace_lineage(std::span<const node> nodes, std::size_t index,
                                                   std::span<const std::vector<std::string>> input_columns);

/// Whether a null in this cell of the node makes every value of the result null that depends on it, and decides nothing
/// else. Only then can a null stand for an unknown value: `coalesce(sum(n), 0)` would make one up.
[[nodiscard]] bool passes_null(std::span<const node> nodes, std::size_t index, std::size_t cell);

}  // namespace moldau::views
