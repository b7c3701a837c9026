#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/records/cell.hpp"

namespace moldau::records {

/// Reads chosen members of a JSON object in place, and checks the syntax of the others.
class json_columns {
 public:
  explicit json_columns(std::span<const std::string> names);

  /// Sets the cells of the members that the object has. Returns false if the text is invalid, or may be an envelope or
  /// a change event: `reader` then decides.
  [[nodiscard]] bool read(std::string_view text, std::span<cell> cells);

 private:
  static constexpr std::size_t skipped = SIZE_MAX;

  struct member {
    /// The name as it is written, with its quotes.
    std::string quoted_name = {};
    std::size_t column = skipped;
    /// A bit for each name that envelopes and change events have.
    unsigned marks = 0;
  };

  /// Null if there is no valid name.
  [[nodiscard]] const member* take_member(values::json_cursor& in, std::size_t position);
  [[nodiscard]] bool read_cell(values::json_cursor& in, std::size_t column, cell& to);

  std::map<std::string, std::size_t, std::less<>> columns_;
  /// The last object's members, since the next one usually has the same order.
  std::vector<member> expected_;
  /// One buffer for each column.
  std::vector<std::string> unescaped_;
};

}  // namespace moldau::records
