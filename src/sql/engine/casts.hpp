#pragma once

#include "sql/engine/api.hpp"

namespace moldau::sql::duck {

/// Makes two types of columns usable in ordinary expressions:
/// - `TIMESTAMPTZ_NS`, which few of DuckDB's functions take, works as a `TIMESTAMPTZ`.
/// - `HEADER` holds bytes, and also works as text.
void register_casts(duckdb_v2_connection_handle connection);

}  // namespace moldau::sql::duck
