#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "types.hpp"

/// Derives columns from records.
namespace moldau::connectors::iceberg {

/// The marker of a deleted row in Debezium's flattened events.
inline constexpr std::string_view deleted_marker = "__deleted";

struct schema_rules {
  bool evolves = false;
  bool forces_optional = false;
  bool ignores_case = false;
  bool ignores_unknown_fields = false;
  bool rounds_nanoseconds = false;
  /// A null makes no column even if it has a schema, which may be a guess.
  bool defers_null_columns = false;
  /// `deleted_marker` gets no column of its own.
  bool has_deleted_marker = false;
  /// The names of further ids: the fields of keys and partitions.
  std::vector<std::string> id_names = {};
};

/// A column without a name or ids for this value. Returns nothing if the value shows no type: without a schema, that is
/// null, or a list or map of such values. Errors: `bad_data`.
[[nodiscard]] result<std::optional<field>> infer_column(const schema& type, const value& one,
                                                        const schema_rules& rules);

/// Adds, widens and makes optional the columns that keep `row` out of the table. New columns have no ids yet. The row
/// may still not fit. Errors: `bad_data`.
[[nodiscard]] result<void> evolve_schema(table_schema& table, const schema& type, const value& row,
                                         const schema_rules& rules);

}  // namespace moldau::connectors::iceberg
