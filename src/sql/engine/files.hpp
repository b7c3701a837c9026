#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "sql/engine/api.hpp"
#include "sql/engine/pipe_copies.hpp"

namespace moldau::sql::duck {

/// The query that `FROM 'path'` stands for, if the path or pattern names CSV or JSON files. DuckDB's own defaults would
/// round numbers that follow its sample, guess the order of day and month, and drop the rows above a malformed one.
///
/// It reads CSV files through `connection`, which must be idle.
[[nodiscard]] std::optional<std::string> make_file_query(duckdb_v2_connection_handle connection, pipe_copies& pipes,
                                                         const std::string& given_path,
                                                         const std::function<void(std::string_view)>& warn);

/// The paths that `files`, which is SQL, stands for.
[[nodiscard]] std::vector<std::string> list_files(duckdb_v2_connection_handle connection, const std::string& files);

// `files` is SQL for a path or a list of paths. `arguments` are those of a `read_csv` that gives only text.

/// Refuses files of which DuckDB would drop the first rows, or take each whole line for a cell.
void check_csv_header(duckdb_v2_connection_handle connection, const std::string& files, const std::string& arguments,
                      bool checks_delimiter);
/// Casts each column to a type that holds all of its cells.
[[nodiscard]] std::string make_csv_query(duckdb_v2_connection_handle connection, const std::string& arguments,
                                         bool is_header_known);
/// Replaces DuckDB's list of options, most of which would drop rows or cells.
void explain_csv_error(const std::string& files, error& why);
/// A call of the table function for `open_json_files`. `options` is empty, or begins with a comma.
[[nodiscard]] std::string make_json_source(const std::string& files, const std::string& options);

}  // namespace moldau::sql::duck
