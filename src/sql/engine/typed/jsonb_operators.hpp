#pragma once

#include "sql/engine/api.hpp"

namespace moldau::sql::duck {

/// Defines the type `jsonb`, its operators `@>` and `<@`, those of `jsonb_operator_names`, and `jsonb_concat`.
void define_jsonb_operators(duckdb_v2_connection_handle connection);

}  // namespace moldau::sql::duck
