#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "common/sql/postgres_connection.hpp"
#include "sql/database.hpp"

namespace moldau::connectors::sql {

[[nodiscard]] inline bool is_bytea(const column& one) {
  return one.type == column_type::bytes && one.dimensions == 0;
}

/// Runs `statement`, a COPY FROM STDIN, and sends the rows in its text format while the server reads them.
/// Errors: the server's; those of `rows`; `row_refused` for a zero in a text; `not_possible` for bytes outside a bytea
/// column. Some rows may be written then: roll back.
result<void> copy_rows(postgres_connection& to, const std::string& statement, const std::vector<column>& columns,
                       std::size_t count, const row_source& rows, const time_zone& zone);

}  // namespace moldau::connectors::sql
