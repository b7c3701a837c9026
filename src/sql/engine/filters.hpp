#pragma once

#include "sql/engine/api.hpp"
#include "sql/query/table.hpp"

namespace moldau::sql::duck {

/// The ranges that a query's conditions imply. Any other part of a condition counts as true.
[[nodiscard]] row_filter read_filters(duckdb_v2_table_function_filter_pushdown_info_handle info);

}  // namespace moldau::sql::duck
