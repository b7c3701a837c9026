#pragma once

#include <string_view>

#include "core/values/wrapped_rows.hpp"

/// A column of Iceberg, Parquet or Avro can't change its type, and in a document 5 may be followed by 4.5. So with
/// `moldau.typed.values` a whole number gets a column of doubles, unless its type is declared or it is an id.
namespace moldau::values {

/// A parameter of a row's schema that was inferred from one document.
inline constexpr std::string_view inferred_schema_parameter = "moldau.inferred";

[[nodiscard]] inline bool is_inferred_schema(const connect::schema& row) {
  return row && (row.parameter(inferred_schema_parameter) || has_inferred_scales(row));
}

/// Marks an int64 or a decimal whose type is no guess, such as MongoDB's Int64 and Decimal128. The mark is in the
/// value's reserved bytes, so transforms pass it on.
[[nodiscard]] inline connect::value declare_number(const connect::value& number) {
  if (number.kind() != connect::value_kind::int64 && number.kind() != connect::value_kind::decimal) return number;
  connect::abi::value raw = number.share();
  raw.reserved[1] = 1;
  return connect::value(raw);
}

[[nodiscard]] inline bool is_declared_number(const connect::value& one) {
  return (one.kind() == connect::value_kind::int64 || one.kind() == connect::value_kind::decimal) &&
         one.raw().reserved[1] == 1;
}

/// "id", "_id", "user_id", "userId", "userID", and their plurals.
[[nodiscard]] inline bool is_id_name(std::string_view name) {
  if (name.ends_with('s')) name.remove_suffix(1);
  if (name.size() < 2 || !connect::detail::equals_without_case(name.substr(name.size() - 2), "id")) return false;
  if (name.size() == 2) return true;
  const char before = name[name.size() - 3];
  return std::string_view("_-. ").contains(before) || (name[name.size() - 2] == 'I' && (before < 'A' || before > 'Z'));
}

}  // namespace moldau::values
