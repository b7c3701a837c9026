#pragma once

#include <cstddef>
#include <span>

#include "sql/engine/api.hpp"
#include "sql/query/row_batch.hpp"

/// Moves cells of the row format into and out of DuckDB's vectors. Both throw for a type that the format lacks.
namespace moldau::sql::duck {

void write_cells(std::span<const cell_content> from, duckdb_v2_vector_handle to);
/// The same for `stored_column::packed`.
void write_packed_cells(std::string_view from, duckdb_v2_vector_handle to);

/// The chunk's last column is the weight. `row_query_text` explains `key_count`.
void read_rows(duckdb_v2_data_chunk_handle from, std::size_t key_count, row_batch& to);

/// Throws unless the row format can store every value of the vector's type.
void check_storable(duckdb_v2_vector_handle vector);

}  // namespace moldau::sql::duck
