#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "sql/views/node.hpp"

/// Some expressions give another value for the same number once its type is wider: `km::VARCHAR` is `'10'` and then
/// `'10.0'`, and `km // 4` is 2 and then 2.5. A state with such values can't be converted.
namespace moldau::views {

struct widened_cell {
  std::size_t index = 0;
  /// The new one, in DuckDB's syntax.
  std::string type;
  /// Whether the earlier type was an integer, or had one as a part.
  bool was_whole = false;
};

/// Whether the type is a decimal or a float, or has one as a part.
[[nodiscard]] bool can_have_fraction(std::string_view type);

/// Whether the `map` has such an expression of these cells of its input, which has `width` cells.
[[nodiscard]] bool depends_on_types(const node& map, std::size_t width, std::span<const widened_cell> cells);

}  // namespace moldau::views
