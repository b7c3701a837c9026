#pragma once

#include <algorithm>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/values/copy_marks.hpp"
#include "sql/query/column.hpp"

/// PostgreSQL ranks an enum by the order of its labels. Such a column is text, and the schema of its null default names
/// the enum, as in `ENUM('new', 'paid')`. A view's plan and header have the same spelling.
namespace moldau::sql {

/// The error for a value without a rank ends with this, so a plan has it exactly if it ranks an enum.
inline constexpr std::string_view unknown_label_text = " is no label of the enum; cast the column to VARCHAR";

/// `engine::rewrite` replaces a marker of this name by a constant: its operand's enum type or source type, if any.
inline constexpr std::string_view enum_marker = "enum";

[[nodiscard]] inline bool is_enum_type(std::string_view type) {
  return type.starts_with("ENUM(");
}

/// Empty if there are no labels.
[[nodiscard]] inline std::string write_enum_type(std::span<const std::string> labels) {
  std::string out;
  for (const std::string& label : labels) out += (out.empty() ? "ENUM(" : ", ") + quote_text(label);
  return out.empty() ? out : out + ")";
}

[[nodiscard]] inline std::vector<std::string> read_enum_labels(std::string_view type) {
  std::vector<std::string> out;
  bool is_quoted = false;
  for (std::size_t at = 1; at < type.size(); ++at) {
    if (type[at] == '\'' && !is_quoted && type[at - 1] != '\'') {
      out.emplace_back();
    } else if (is_quoted != (type[at] == '\'')) {
      out.back() += type[at];
    }
    is_quoted = is_quoted != (type[at] == '\'');
  }
  return out;
}

/// An enum that has the labels of both. A label that `first` lacks follows its predecessor in `second`.
[[nodiscard]] inline std::string merge_enum_types(std::string_view first, std::string_view second) {
  std::vector<std::string> out = read_enum_labels(first);
  auto next = out.begin();
  for (const std::string& label : read_enum_labels(second)) {
    const auto known = std::ranges::find(out, label);
    next = (known != out.end() ? known : out.insert(next, label)) + 1;
  }
  return write_enum_type(out);
}

/// The made-up row of a delete event has an empty text, which is before all labels.
[[nodiscard]] inline bool fits_enum(std::string_view type, std::string_view text) {
  return text.empty() || type.contains(quote_text(text));
}

/// Empty unless it is an enum.
[[nodiscard]] inline std::string_view enum_type_of(const connect::schema& of) {
  const std::string_view type = of ? of.parameter(values::postgres_type_parameter).value_or("") : "";
  return is_enum_type(type) ? type : "";
}
[[nodiscard]] inline std::string_view enum_type_of(const column& of) {
  return of.kind == type_kind::text && !of.is_declared ? enum_type_of(of.default_value.schema) : "";
}

[[nodiscard]] inline connect::schema make_enum_schema(std::string_view type) {
  return connect::schema::string().optional().parameter(values::postgres_type_parameter, std::string(type));
}

/// An empty type makes an enum plain text.
inline void set_enum_type(column& to, std::string_view type) {
  if (!type.empty() && to.kind == type_kind::text && to.default_value.value.is_null()) {
    to.default_value.schema = make_enum_schema(type);
  } else if (!enum_type_of(to).empty()) {
    to.default_value = {};
  }
}

}  // namespace moldau::sql
