#pragma once

#include <memory>
#include <vector>

#include "sql/query/table.hpp"
#include "sql/serve/copy/row_store.hpp"

namespace moldau::serve {

/// A snapshot as a table of the engine.
[[nodiscard]] std::shared_ptr<const sql::table> make_copy_table(std::vector<sql::column> columns, row_snapshot rows);

}  // namespace moldau::serve
