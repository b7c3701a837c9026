#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sql/engine/markers.hpp"
#include "sql/query/column.hpp"

namespace moldau::sql::duck {

/// A column of a table or a file.
struct table_column {
  /// See `column_origin`.
  std::string source;
  std::string table_name;
  std::shared_ptr<const std::vector<column>> columns;
  std::string name;
  bool is_in_catalog = false;
};

/// An expression of a bound plan after its adaptation, with the facts that the plan's SQL leaves out.
struct traced_value {
  tree expression = {};
  /// Only for text, JSON, decimals and the nested types, and only if it is known.
  std::shared_ptr<const column> type = {};
  /// Set if the value is that column's, unchanged.
  std::optional<table_column> origin = {};
  bool is_null = false;
  bool is_loose = false;
  /// Whether it is known to be a computed `DOUBLE`.
  bool is_double = false;
  /// Whether it is a record's `_value`, perhaps in upper or lower case.
  bool is_record_value = false;
  /// The operand of a cast that the binder has added, and that changes the type.
  std::shared_ptr<const traced_value> uncast = {};
  /// The type of the operand within a `cast_marker`.
  std::shared_ptr<const column> marked_type = {};
  /// The members of a row, such as `(created, id)`.
  std::vector<traced_value> members = {};

  [[nodiscard]] bool is(type_kind kind) const { return type && type->kind == kind; }
  [[nodiscard]] bool has(text_content content) const { return is(type_kind::text) && type->content == content; }
};

/// The findings of one pass over a plan.
struct plan_notes {
  bool is_changed = false;
  /// The casts of loose text that no rule has made right. The query must then fail as it would without loose text.
  int open_casts = 0;
  /// Whether a literal has JSON's quotes. The query then means them, and its casts to text keep them.
  bool names_quotes = false;
  /// Whether the plan is right only with `marking::number_type`.
  bool needs_numbers = false;
  /// The most digits after the point in the text and JSON that has become numbers.
  int number_scale = 0;
  /// The advice for a column that should become numbers, but has other values too.
  std::string number_advice = {};
  decimal_types cut_decimals = {};
  std::set<std::string> warnings = {};
};

/// The type of a value that is one of these, as in a `CASE` or a union.
[[nodiscard]] traced_value merge_values(const std::vector<traced_value>& values);

}  // namespace moldau::sql::duck
