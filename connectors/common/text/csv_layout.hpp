#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/text/csv_columns.hpp"
#include "common/text/csv_options.hpp"
#include "common/text/line_splitter.hpp"
#include "moldau/core/result.hpp"

namespace moldau::connectors {

/// The delimiter and columns of one CSV file.
struct csv_layout {
  char delimiter = ',';
  std::vector<std::string> names;
  /// The header's cells, to recognise a second header. Empty if the file has none.
  std::vector<std::string> header;
  /// The position of the first row of data.
  std::size_t data_offset = 0;
  /// Lines above the header that were recognised as a title.
  std::size_t title_lines = 0;
  /// The number of a line below the header that was skipped, because it has units or dashes. Otherwise 0.
  std::size_t units_line = 0;
  /// The header names years or days, which other readers of CSV would take for data.
  bool names_periods = false;
  bool trims = false;
  /// One for each name.
  std::vector<csv_column> columns = {};
};

/// Finds the layout of the file that begins with `head`, which should be a megabyte or the whole file. `rest` is `wait`
/// unless it is the whole file. Returns nothing until `head` holds a row of data. Appending rows that fit the layout
/// changes only `columns` and `trims`.
/// Errors: the file is no CSV, or can be read in two ways. The message names the setting that decides.
[[nodiscard]] result<std::optional<csv_layout>> find_csv_layout(const csv_options& options, line_splitter& lines,
                                                                std::string_view head, line_splitter::remainder rest);

}  // namespace moldau::connectors
