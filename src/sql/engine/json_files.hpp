#pragma once

#include <memory>
#include <stop_token>
#include <string>

#include "sql/engine/api.hpp"
#include "sql/query/table.hpp"

namespace moldau::sql::duck {

/// JSON files with the exact types that a topic of the same documents would have. `arguments` are those of DuckDB's
/// `read_json_objects`, which only splits the files. They are read twice.
[[nodiscard]] std::shared_ptr<const table> open_json_files(duckdb_v2_instance_handle instance,
                                                           const std::string& arguments, const std::stop_token& stop);

}  // namespace moldau::sql::duck
