#pragma once

#include <memory>
#include <span>
#include <string>

#include "sql/engine/api.hpp"
#include "sql/query/engine.hpp"

namespace moldau::sql::duck {

/// See `engine::prepare`.
[[nodiscard]] std::unique_ptr<prepared_query> prepare_query(duckdb_v2_connection_handle connection,
                                                            const std::string& text, std::span<const column> inputs);

}  // namespace moldau::sql::duck
