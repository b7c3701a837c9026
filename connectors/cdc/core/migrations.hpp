#pragma once

#include "cdc/core/captured_table.hpp"

/// A migration is a statement that changes a table's rows without logging them.
namespace moldau::connectors::cdc {

/// FNV-1a, as `size` letters and digits. Offsets hold it, so it must never change.
[[nodiscard]] std::string name_hash(std::string_view name, std::size_t size);

/// Logs a migration. `description` continues "The table ...". Returns whether the caller must request a snapshot of the
/// table, which `migration.handling.mode` decides unless the table `is_read_anyway`.
[[nodiscard]] bool report_migration(const capture_setup& setup, const table_id& table, const std::string& description,
                                    bool may_have_lost_rows, bool is_read_anyway = false);

}  // namespace moldau::connectors::cdc
