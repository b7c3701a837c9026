#pragma once

#include <span>
#include <string>
#include <string_view>

#include "moldau/connect/value.hpp"
#include "sql/serve/cell_text.hpp"

/// Parameters as constants of SQL. A query needs them in its text, because only then does the engine get the plan in
/// which times in text and mixed JSON follow their meaning. Each is one expression, whatever its value.
///
/// Errors: `invalid_argument`.
namespace moldau::serve {

/// Whether the text is like `2026-01-31 +01`, as pgjdbc sends a date.
[[nodiscard]] inline bool is_zoned_date(std::string_view text) {
  return text.size() >= 14 && text[4] == '-' && text[10] == ' ' && (text[11] == '+' || text[11] == '-');
}

/// A text whose type is that of its place in the query.
[[nodiscard]] result<std::string> make_text_literal(std::string_view text);
/// The number within a literal of `make_text_literal`. Empty for any other text or literal.
[[nodiscard]] std::string_view find_untyped_number(std::string_view literal);
[[nodiscard]] inline bool is_untyped_fraction(std::string_view literal) {
  return find_untyped_number(literal).find_first_of(".eE") != std::string_view::npos;
}
/// A scalar of this kind, in PostgreSQL's text form. A decimal keeps its own digits.
[[nodiscard]] result<std::string> make_literal(result_kind kind, std::string_view text);
[[nodiscard]] std::string make_null_literal(const result_field& type);
[[nodiscard]] std::string make_list_literal(std::span<const std::string> items);
/// For a parameter of HTTP.
[[nodiscard]] result<std::string> make_json_literal(const connect::value& from);

}  // namespace moldau::serve
