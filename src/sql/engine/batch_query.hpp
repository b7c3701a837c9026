#pragma once

#include <memory>
#include <string>
#include <vector>

#include "sql/engine/api.hpp"
#include "sql/query/row_query.hpp"

/// The engine's calls for materialized views. `engine` describes them.
namespace moldau::sql::duck {

[[nodiscard]] std::unique_ptr<row_query> prepare_row_query(duckdb_v2_connection_handle connection,
                                                           const row_query_text& query);

[[nodiscard]] std::vector<std::vector<std::string>> read_text_rows(duckdb_v2_connection_handle connection,
                                                                   const std::string& text);

}  // namespace moldau::sql::duck
