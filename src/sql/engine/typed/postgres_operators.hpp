#pragma once

#include <string>

#include "sql/engine/api.hpp"

namespace moldau::sql::duck {

/// Rewrites a query so that its operators, common functions and column names follow PostgreSQL. Other statements stay.
[[nodiscard]] std::string use_postgres_operators(duckdb_v2_connection_handle connection, const std::string& text);

}  // namespace moldau::sql::duck
