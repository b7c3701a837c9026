#pragma once

#include <string>

namespace moldau::sql {

/// A result's column, and the column of a catalog's table that it passes on unchanged. The bound plan decides that, so
/// aliases, joins, views and `WITH` make no difference.
struct column_origin {
  std::string name = {};
  /// Columns with the same source come from one record. It is empty for a computed column, as is all that follows.
  std::string source = {};
  /// As the query names it. Empty for a union of different tables.
  std::string table = {};
  std::string column = {};
  /// Whether the table has columns for fields, and whether the result has all of them, or all of the table's columns.
  bool has_fields = false;
  bool has_all_fields = false;
  bool has_all_columns = false;
  /// Whether a star selects the source's columns. Only a sink that takes records is told.
  bool has_star = false;
};

/// The column of `add_record_column`.
inline constexpr const char* record_column_name = "_record";

}  // namespace moldau::sql
