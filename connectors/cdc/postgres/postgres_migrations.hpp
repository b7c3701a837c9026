#pragma once

#include "cdc/core/chunk_query.hpp"
#include "cdc/postgres/postgres_shapes.hpp"
#include "cdc/postgres/postgres_tables.hpp"

/// Some statements change a table's rows without a record in the log: a new column with a default, a conversion, a load
/// while the table is UNLOGGED, a swap by renaming. They show in the catalog, as a change of the table's shape.
namespace moldau::connectors::cdc {

struct table_migration {
  catalog_table table;
  /// Continues "The table ...".
  std::string description;
  /// Rows may be gone without a delete, which no snapshot repairs.
  bool may_have_lost_rows = false;
  /// The topic has had rows of a table with this name.
  bool was_captured = true;
  /// It has taken the name of another table.
  bool is_replacement = false;
};

struct migration_check {
  std::vector<table_migration> found = {};
  /// About changes after which there is no table to read again.
  std::vector<std::string> warnings = {};
  /// The captured names that have lost their tables.
  std::vector<std::string> lost_tables = {};
  /// For the next check.
  catalog_shapes shapes = {};

  /// If the table was captured under another name at the last check: that `shape_name`. Otherwise empty.
  /// `commit` is the position of the transaction that has the relation.
  [[nodiscard]] std::string captured_name(const relation& described, lsn commit) const;
  /// Notes how the stream's version of a table differs from its shape, since the catalog may not show that at the next
  /// check. `captured` is null if the changes are left out. Returns whether `shapes` has changed.
  bool note_relation(const relation& described, const captured_table* captured, lsn commit);
  /// For `postgres_offset::table_shapes`. Null if there are too many tables for an offset.
  [[nodiscard]] value stored_shapes() const;
};

/// Without the shapes of an earlier check, it finds nothing.
[[nodiscard]] result<migration_check> check_migrations(postgres_session& session, const capture_options& options,
                                                       const catalog_shapes& known);
/// The same, inside the caller's REPEATABLE READ transaction. All of the check's queries must see one state of the
/// catalog, or a table that is replaced between two of them would seem to be gone.
[[nodiscard]] result<migration_check> check_migrations_in_transaction(postgres_session& session,
                                                                      const capture_options& options,
                                                                      const catalog_shapes& known);

/// Warns of migrations, or returns the tables to read again, as `migration.handling.mode` says.
[[nodiscard]] result<std::vector<snapshot_request>> handle_migrations(postgres_session& session,
                                                                      const capture_setup& setup,
                                                                      const migration_check& check);

}  // namespace moldau::connectors::cdc
