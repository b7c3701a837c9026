#pragma once

#include <vector>

#include "moldau/connect/value.hpp"
#include "sql/engine/api.hpp"
#include "sql/query/column_buffer.hpp"

/// Moves values into and out of DuckDB's vectors.
namespace moldau::sql::duck {

void write_vector(const column_buffer& from, duckdb_v2_vector_handle to);

/// `result_sink::wants_text` describes these two.
[[nodiscard]] std::vector<connect::value> read_texts(duckdb_v2_factory_handle factory, duckdb_v2_vector_handle from);
[[nodiscard]] std::vector<connect::value> read_values(duckdb_v2_factory_handle factory, duckdb_v2_vector_handle from);

}  // namespace moldau::sql::duck
