#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "sql/engine/api.hpp"
#include "sql/engine/pipe_copies.hpp"

namespace moldau::sql::duck {

/// Rewrites a statement's calls of `read_csv`, `read_json` and `read_parquet`, so that they get the columns and the
/// exact types of `FROM 'path'`. Types that the call names are kept. It reads CSV files through `connection`, which
/// must be idle.
[[nodiscard]] std::string rewrite_file_calls(duckdb_v2_connection_handle connection, pipe_copies& pipes,
                                             std::string_view text, const std::function<void(std::string_view)>& warn);

}  // namespace moldau::sql::duck
