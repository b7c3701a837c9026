#pragma once

#include <span>
#include <string>

#include "sql/engine/api.hpp"
#include "sql/query/table.hpp"

/// Scans that give integers and UUIDs their source types, for PostgreSQL's port. See source_types.hpp.
namespace moldau::sql::duck {

/// The column's type in such a scan.
[[nodiscard]] std::string narrow_type_text(const column& of);

/// Writes the reader's next rows, whose columns are `scanned`. It throws for a value that its source type doesn't hold.
void write_narrow_rows(duckdb_v2_factory_handle factory, batch_reader& from, std::span<const column> scanned,
                       duckdb_v2_data_chunk_handle to);

}  // namespace moldau::sql::duck
