#pragma once

#include <string>

#include "sql/engine/syntax_trees.hpp"

namespace moldau::sql::duck {

/// Replaces PostgreSQL's `json_agg` and `jsonb_agg` in a query, because a macro takes no `ORDER BY` or `FILTER`.
[[nodiscard]] tree replace_json_aggregates(syntax_trees& syntax, const tree& query);

}  // namespace moldau::sql::duck
