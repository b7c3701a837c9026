#pragma once

#include <functional>
#include <string_view>

#include "sql/engine/api.hpp"

namespace moldau::sql::duck {

/// Defines those of PostgreSQL's common functions that DuckDB lacks, if `is_wanted` says so for their names. They need
/// the macros of `define_macros`.
void define_postgres_macros(duckdb_v2_connection_handle connection,
                            const std::function<bool(std::string_view name)>& is_wanted);

}  // namespace moldau::sql::duck
