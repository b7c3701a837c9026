#pragma once

#include <optional>

#include "change.hpp"
#include "table_client.hpp"

namespace moldau::connectors::iceberg {

/// Loads a table for its first record. It creates a missing one if the options allow that, and adds the unpartitioned
/// spec that global deletes need. Returns nothing for a delete from a table that is yet to be created.
/// Errors: the catalog's, and `bad_data`.
[[nodiscard]] result<std::optional<table_state>> open_table(const table_client& table, const sink_options& options,
                                                            const connect::record& first, const change& what);

/// The schema that makes room for the row; nothing if no change is needed or allowed.
/// Errors: `bad_data` if the row wouldn't fit even then, or if Iceberg doesn't allow a new column's name.
[[nodiscard]] result<std::optional<table_schema>> schema_for(const table_state& table, const change& what,
                                                             const schema_rules& rules);

}  // namespace moldau::connectors::iceberg
