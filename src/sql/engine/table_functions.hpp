#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "sql/engine/api.hpp"
#include "sql/engine/pipe_copies.hpp"
#include "sql/query/table.hpp"

namespace moldau::sql::duck {

inline constexpr const char* star_probe_name = "moldau_star_probe";

struct table_context {
  catalog* tables = nullptr;
  pipe_copies pipes;
  bool is_locked = false;
  /// See narrow_columns.hpp.
  bool narrows_columns = false;
  duckdb_v2_instance_handle instance = nullptr;
  std::stop_token stop = {};
  /// Those of the running statement, which may bind them several times.
  std::map<std::string, std::shared_ptr<const table>> json_files = {};
  /// Inspects files while the main connection binds a statement.
  duckdb_v2_connection_handle file_connection = nullptr;
  std::mutex mutex = {};
  /// The first error of a table. DuckDB would lose its code, and put its own words before the message.
  std::optional<error> failure = {};
  /// The queries that the running statement's file names stand for.
  std::map<std::string, std::optional<std::string>> file_queries = {};
  /// The tables that have been bound, with the catalog's name for them. A file has none.
  std::vector<std::pair<std::string, std::shared_ptr<const table>>> opened = {};
  /// Gives the catalog's tables a last column `star_probe_name`. Such a plan can't run.
  bool adds_star_probe = false;
  std::function<void(std::string_view)> warn = [](std::string_view) {};
};

/// Adds `topic`, `latest`, `tail` and `json_files`, and makes `FROM name` call `topic`. `context` must outlive the
/// database.
void register_table_functions(duckdb_v2_connection_handle connection, table_context& context);

}  // namespace moldau::sql::duck
