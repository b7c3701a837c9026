#pragma once

#include <mutex>
#include <optional>

#include "sql/engine/api.hpp"
#include "sql/table.hpp"

namespace moldau::sql::duck {

struct table_context {
  catalog* tables = nullptr;
  /// Inspects files while the main connection binds a statement.
  duckdb_v2_connection_handle file_connection = nullptr;
  std::mutex mutex = {};
  /// The first error of a table. DuckDB would lose its code, and put its own words before the message.
  std::optional<error> failure = {};
};

/// Adds `topic`, `latest` and `tail`, and makes `FROM name` call `topic`. `context` must outlive the database.
void register_table_functions(duckdb_v2_connection_handle connection, table_context& context);

}  // namespace moldau::sql::duck
