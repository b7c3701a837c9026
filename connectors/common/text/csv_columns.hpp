#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/text/csv_cells.hpp"

namespace moldau::connectors {

/// The cells of a column in the first rows.
struct csv_column {
  bool has_empty_cells = false;
  bool has_text = false;
  /// The one that its numbers have for certain, or else that of the file's other columns, or 0.
  char decimal_separator = 0;
  /// The least that a row of totals would have here, without its sign. It is 0 if no such row is expected.
  double least_total = 0;
  /// One of the first rows has that sum.
  bool is_total_exact = false;
};

/// The number of rows that decide the layout and the forms of numbers.
inline constexpr std::size_t csv_sampled_rows_max = 200;

/// `rows` are the rows of data. `has_more_rows` says that the file may go on after them.
[[nodiscard]] std::vector<csv_column> describe_columns(std::span<const csv_cells> rows, std::size_t width,
                                                       char delimiter, bool has_more_rows);

/// Turns a number such as `1.300,00` into `1300.00`. Returns false for text, and for a number with two readings.
bool rewrite_number(std::string& text, const csv_column& column, char delimiter);

/// Whether `text` is a number such as `1.300`, in a file with semicolons that doesn't show what the point means.
[[nodiscard]] bool has_unclear_point(std::string_view text, const csv_column& column, char delimiter);

enum class holds_totals : std::uint8_t { no, maybe, certainly };

[[nodiscard]] holds_totals check_for_totals(const csv_cells& row, std::span<const csv_column> columns, char delimiter,
                                            bool is_last);

}  // namespace moldau::connectors
