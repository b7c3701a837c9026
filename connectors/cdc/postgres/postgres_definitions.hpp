#pragma once

#include "cdc/postgres/postgres_shapes.hpp"
#include "cdc/postgres/postgres_tables.hpp"

/// Reads the captured tables' shapes from the catalog.
namespace moldau::connectors::cdc {

struct defined_column {
  std::string name;
  bool is_dropped = false;
  /// It was added with a default, which the existing rows have.
  bool fills_old_rows = false;
  bool has_default = false;
  /// A hash of its enums and composite types, without the labels that are new since the last check and
  /// that `label_watch` sees. May be empty.
  std::string old_type_hash = {};
  /// A label inside a composite type or a range was added or renamed after the column was.
  bool has_later_nested_label = false;
};

struct defined_table {
  catalog_table table = {};
  /// Without the members that come from earlier checks.
  table_shape shape = {};
  /// By their numbers.
  std::vector<defined_column> columns = {};
  /// The publication chooses its columns.
  bool has_column_list = false;
};

struct table_definitions {
  /// Also those that aren't captured.
  std::vector<catalog_table> all;
  /// By oid, and without the signal table.
  std::map<std::uint32_t, defined_table> captured = {};
  std::uint32_t label_oid_max = 0;
  std::string publication_version = {};
  /// After the commits that made these definitions.
  lsn log_end = 0;
};

/// Labels up to `old_label_oid_max` count for `defined_column::old_type_hash`.
[[nodiscard]] result<table_definitions> read_definitions(postgres_session& session, const capture_options& options,
                                                         std::uint32_t old_label_oid_max);

}  // namespace moldau::connectors::cdc
