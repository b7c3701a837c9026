#pragma once

#include <optional>
#include <string>

#include "sql/engine/api.hpp"

namespace moldau::sql::duck {

/// The query that `FROM 'path'` stands for, if the path or pattern names CSV or JSON files. DuckDB's own defaults would
/// round numbers that follow its sample, guess the order of day and month, and drop the rows above a malformed one.
///
/// It reads CSV files through `connection`, which must be idle.
[[nodiscard]] std::optional<std::string> make_file_query(duckdb_v2_connection_handle connection,
                                                         const std::string& path);

}  // namespace moldau::sql::duck
