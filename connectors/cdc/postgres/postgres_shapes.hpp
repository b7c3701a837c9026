#pragma once

#include <map>

#include "cdc/postgres/pgoutput.hpp"

/// The state that `check_migrations` keeps in the offsets. Lists of columns are strings of short hashes.
namespace moldau::connectors::cdc {

inline constexpr std::size_t column_hash_size = 3;
inline constexpr std::string_view dropped_column_hash = "---";

[[nodiscard]] std::string column_hash(std::string_view name);
[[nodiscard]] std::vector<std::string_view> split_hashes(std::string_view hashes);
[[nodiscard]] bool has_column_hash(std::string_view hashes, std::string_view wanted);
/// "schema.table", with the separators of the stored text escaped.
[[nodiscard]] std::string shape_name(const table_id& table);

/// The parts of a table's definition that decide its rows' records.
struct table_shape {
  std::uint32_t oid = 0;
  /// Changes when the table is rewritten.
  std::string file = {};
  /// By the columns' numbers.
  std::string columns = {};
  std::string generated_columns = {};
  /// The names that the table has had. A consumer may still have values under them.
  /// `dropped_column_hash` stands for a column that came and went between two checks, and so may have had any name.
  std::string former_columns = {};
  /// Added since the table was last read, so that some rows have no record with them.
  std::string late_columns = {};
  /// "number=hash" of the columns that have enums or composite types, separated by commas.
  std::string types = {};
  /// The oids of the catalog rows that put the table into the publication, separated by commas.
  std::string publication_entries = {};
  /// The end of the log when a migration was last reported, and when that was a new table under this name.
  lsn reported_at = 0;
  lsn named_at = 0;

  /// The columns that the stream has, in their order.
  [[nodiscard]] std::string streamed_columns() const;
  void add_former_columns(std::string_view hashes);
};

/// A table as the stream has described it, if that differs from its last shape.
struct streamed_relation {
  std::uint32_t oid = 0;
  /// Empty if the name isn't captured, so that the changes were left out.
  std::string name = {};
  std::string columns = {};
  std::string columns_with_defaults = {};

  friend bool operator==(const streamed_relation&, const streamed_relation&) = default;
};

/// An enum's label that the stream has had in a table, if the table's shape doesn't cover it.
struct streamed_label {
  std::uint32_t table_oid = 0;
  /// The label's row in pg_enum. Both are 0 if it was already renamed when the stream had it.
  std::uint32_t oid = 0;
  std::uint32_t xmin = 0;

  friend bool operator==(const streamed_label&, const streamed_label&) = default;
};

struct catalog_shapes {
  /// The highest oid of any table. Nothing before the first check.
  std::optional<std::uint32_t> table_oid_max = {};
  /// The highest oid of any enum's label.
  std::uint32_t label_oid_max = 0;
  /// Changes with the publication's options.
  std::string publication_version = {};
  /// The captured tables, by `shape_name`.
  std::map<std::string, table_shape> tables = {};
  std::vector<streamed_relation> streamed = {};
  std::vector<streamed_label> labels = {};

  [[nodiscard]] static catalog_shapes from(std::string_view text);
  [[nodiscard]] std::string text() const;
};

}  // namespace moldau::connectors::cdc
