#pragma once

#include <string>

#include "table.hpp"

/// Captured changes in a table that only takes inserts. A deletion is a row with a mark, which ReplacingMergeTree
/// puts in the place of the key's earlier rows.
namespace moldau::connectors::clickhouse {

/// Finds the columns for a row's version and for the mark of a deletion, and sets their `role`.
void assign_roles(table_definition& table);

/// The text for a task's status.
[[nodiscard]] std::string describe(lost_change lost, const table_definition& table);

}  // namespace moldau::connectors::clickhouse
