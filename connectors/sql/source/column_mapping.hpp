#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "sql/database.hpp"

namespace moldau::connectors::sql {

/// `numeric.mapping`: what becomes of columns that Java's drivers call NUMERIC.
enum class numeric_mapping : std::uint8_t { none, best_fit, best_fit_eager_double, precision_only };

/// How rows become records: `numeric.mapping` and `timestamp.granularity`.
struct mapping_options {
  numeric_mapping numeric = numeric_mapping::none;
  /// `connect_logical`, `micros_logical`, or `micros_` or `nanos_` with `long`, `string` or `iso_datetime_string`.
  std::string timestamps = "connect_logical";
  /// `db.timezone` is UTC, so a timestamp without a zone is read as it is written.
  bool is_utc = true;
  /// A text's schema names its column's type.
  bool keeps_types = false;
};

/// Turns rows with certain columns into structures. Columns that have no Connect type become text.
class row_mapping {
 public:
  row_mapping(std::string_view name, std::vector<column> columns, const mapping_options& options);

  [[nodiscard]] const connect::schema& type() const { return type_; }
  [[nodiscard]] const std::vector<column>& columns() const { return columns_; }
  [[nodiscard]] result<connect::value> apply(row from) const;

 private:
  std::vector<column> columns_;
  mapping_options options_;
  connect::schema type_;
  /// The schemas of the fields, or of their array elements, without optionality.
  std::vector<connect::schema> fields_;
};

}  // namespace moldau::connectors::sql
