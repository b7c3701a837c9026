#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "sql/engine/pipe_copies.hpp"

namespace moldau::sql::duck {

/// Spreadsheets and people add lines to a CSV file that DuckDB would refuse, or take for rows: a title, `sep=;`, and
/// rows without content. They also mix line endings, and end each line with a separator.
///
/// Returns the path of a copy without all that, or `path` if the file is tidy. Skipped lines stay as empty ones, so the
/// numbers in DuckDB's errors still fit. `warn` is told of a skipped title.
[[nodiscard]] std::string tidy_csv_file(const std::string& path, pipe_copies& copies,
                                        const std::function<void(std::string_view)>& warn);

}  // namespace moldau::sql::duck
