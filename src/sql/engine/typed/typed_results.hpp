#pragma once

#include <cstddef>
#include <string>

#include "sql/engine/api.hpp"
#include "sql/query/typed_engine.hpp"

/// The work of `typed_engine`. A type that `result_kind` lacks is cast to the nearest one that it has.
namespace moldau::sql::duck {

[[nodiscard]] typed_result describe_typed_result(duckdb_v2_connection_handle connection, const std::string& text);
[[nodiscard]] typed_result read_typed_result(duckdb_v2_connection_handle connection, const owned_result& answer,
                                             std::size_t bytes_max);

/// Fills the chunk if the reader is a `stored_row_reader`, and returns whether it is.
[[nodiscard]] bool write_stored_rows(batch_reader& from, duckdb_v2_data_chunk_handle to);

}  // namespace moldau::sql::duck
