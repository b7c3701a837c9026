#pragma once

#include <string>
#include <string_view>

#include "sql/query/enum_labels.hpp"

/// An array of an enum is a list whose item has the labels. A view's plan spells its type as `ENUM('new', 'paid')[]`.
namespace moldau::sql {

/// The part of a column that may be an enum: the item of a list, and otherwise the column itself.
template <typename Column>
[[nodiscard]] Column& item_or_self(Column& of) {
  return of.kind == type_kind::list && !of.children.empty() ? of.children.front() : of;
}

/// Empty unless the column is a list of an enum.
[[nodiscard]] inline std::string_view item_enum_type_of(const column& of) {
  return of.kind == type_kind::list && !of.is_declared ? enum_type_of(item_or_self(of)) : "";
}

/// For the type of an enum or of its list: the type that DuckDB computes with.
[[nodiscard]] inline std::string_view enum_storage_type(std::string_view type) {
  return type.ends_with("[]") ? "VARCHAR[]" : "VARCHAR";
}

/// For the type of an enum or of its list.
[[nodiscard]] inline connect::schema make_enum_or_list_schema(std::string_view type) {
  if (!type.ends_with("[]")) return make_enum_schema(type);
  return connect::schema::array(make_enum_schema(type.substr(0, type.size() - 2))).optional();
}

}  // namespace moldau::sql
