#pragma once

#include <string>

#include "sql/engine/api.hpp"
#include "sql/query/column_buffer.hpp"

/// Some of DuckDB's casts and functions recurse through JSON without a limit, and a stack overflow would end the
/// process.
namespace moldau::sql::duck {

/// Throws if a text in the column holds JSON that is nested too deeply.
void check_nesting(const column_buffer& input);

/// Defines `moldau_check_nesting(text)`, which does the same for a value that a query has made, and returns true.
///
/// `json_transform` and its aliases recurse through their structure while they are bound, so no plan could add the
/// check. Macros with that check hide them.
void register_nesting_check(duckdb_v2_connection_handle connection);

/// Removes `system.` and `main.` from the calls of those functions, so that they reach the macros.
[[nodiscard]] std::string unqualify_json_transforms(duckdb_v2_connection_handle connection, const std::string& text);

}  // namespace moldau::sql::duck
