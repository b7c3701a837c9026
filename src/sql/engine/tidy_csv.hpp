#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "sql/engine/pipe_copies.hpp"

namespace moldau::sql::duck {

struct tidy_csv {
  std::string path;
  /// The header names years or days, so DuckDB needs `header = true`.
  bool names_periods = false;
};

/// The problem of a file whose first row may be its header.
inline constexpr std::string_view missing_header = "its first line has numbers instead of names";

/// Reads a CSV file as the file source does, because DuckDB would refuse or misread much of what spreadsheets and
/// people add: titles, totals, empty rows, spaces, and local forms of numbers.
///
/// Returns the path of a copy without all that, or `path` if the file is tidy or its layout is unclear. `warn` is told
/// of skipped lines.
[[nodiscard]] tidy_csv tidy_csv_file(const std::string& path, pipe_copies& copies,
                                     const std::function<void(std::string_view)>& warn);

}  // namespace moldau::sql::duck
