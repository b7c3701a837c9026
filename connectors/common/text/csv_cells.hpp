#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/text/csv_options.hpp"
#include "common/text/line_splitter.hpp"

namespace moldau::connectors {

struct csv_cell {
  std::string text;
  bool is_quoted = false;

  [[nodiscard]] std::string_view trimmed() const { return connect::detail::trim(text); }
  [[nodiscard]] bool is_filled() const { return !trimmed().empty(); }
  /// It is a number, date or time.
  [[nodiscard]] bool is_number() const;
};

/// One row of a CSV file: a line, or several if a quoted cell holds line breaks.
struct csv_cells {
  std::vector<csv_cell> cells;
  /// The bytes that the row takes, with its line end.
  std::size_t size_bytes = 0;
  std::size_t line_count = 0;
  /// The start of the row's text, for messages.
  std::string excerpt;
  /// Empty if the row is well formed.
  std::string problem;
  bool has_invalid_bytes = false;

  /// The row holds nothing but delimiters and spaces.
  [[nodiscard]] bool is_blank() const;
};

/// Splits the row that begins at `bytes[from]` into cells, as in RFC 4180. Returns nothing if its end is missing.
[[nodiscard]] std::optional<csv_cells> split_csv_row(const csv_options& options, char delimiter, line_splitter& lines,
                                                     std::string_view bytes, std::size_t from,
                                                     line_splitter::remainder rest);

}  // namespace moldau::connectors
