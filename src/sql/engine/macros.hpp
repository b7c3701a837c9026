#pragma once

#include "sql/engine/api.hpp"

namespace moldau::sql::duck {

/// Defines the macros of adapted and of marked queries. Only this connection sees them.
void define_macros(duckdb_v2_connection_handle connection);

}  // namespace moldau::sql::duck
