#pragma once

#include "cdc/postgres/pgoutput.hpp"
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
};

struct migration_check {
  std::vector<table_migration> found;
  /// The shapes of the captured tables, for the next check.
  std::string shapes;

  /// Adds the columns that no check has seen, so that the next one notices if they were renamed meanwhile.
  void note_streamed_columns(const relation& described);
  /// For `postgres_offset::table_shapes`. Null if there are too many tables for an offset.
  [[nodiscard]] value stored_shapes() const;
};

/// Without the `shapes` of an earlier check, it finds nothing.
[[nodiscard]] result<migration_check> check_migrations(postgres_session& session, const capture_options& options,
                                                       std::string_view shapes);

/// Warns of migrations, or returns the tables to read again, as `migration.handling.mode` says.
[[nodiscard]] result<std::vector<table_id>> handle_migrations(postgres_session& session, const capture_setup& setup,
                                                              const std::vector<table_migration>& found);

}  // namespace moldau::connectors::cdc
