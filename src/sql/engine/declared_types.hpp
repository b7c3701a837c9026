#pragma once

#include <string>
#include <vector>

#include "sql/engine/api.hpp"
#include "sql/query/column.hpp"

/// The argument `columns` of `topic`, `latest`, `lookup` and `tail`.
namespace moldau::sql::duck {

/// The nearest type that a `column_buffer` can hold.
[[nodiscard]] column parse_declared_column(duckdb_v2_factory_handle factory, const std::string& name,
                                           const std::string& type);

/// The argument is a structure of types, or an empty text if the call has none.
[[nodiscard]] std::vector<column> read_declared_columns(duckdb_v2_factory_handle factory,
                                                        duckdb_v2_value_handle argument);

}  // namespace moldau::sql::duck
