#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/values/copy_marks.hpp"
#include "sql/query/column.hpp"

/// A column's source type is the narrower type that its values have in their database: `SMALLINT`, `INTEGER`, `BIGINT`,
/// `UUID` or `CHAR(n)`. Queries and views still compute with the column's own type, so no product overflows and no
/// stored key changes. A source type only decides comparisons of text, and the types on PostgreSQL's port.
///
/// A migration can outdate it, so a reader that narrows values must check them.
namespace moldau::sql {

inline constexpr std::string_view uuid_source_type = "UUID";
/// On the schema of the column's default, as with an enum.
inline constexpr std::string_view source_type_parameter = "moldau.source.type";

/// 0 unless the type is an integer.
[[nodiscard]] inline int count_integer_bits(std::string_view type) {
  return type == "SMALLINT" ? 16 : type == "INTEGER" ? 32 : type == "BIGINT" ? 64 : 0;
}

/// The `n` of `CHAR(n)`, and 0 for other types.
[[nodiscard]] inline std::size_t find_padded_length(std::string_view type) {
  constexpr std::string_view prefix = "CHAR(";
  std::size_t length = 0;
  if (!type.starts_with(prefix) || !type.ends_with(')')) return 0;
  return std::from_chars(type.data() + prefix.size(), &type.back(), length).ptr == &type.back() ? length : 0;
}

[[nodiscard]] inline bool is_source_type(std::string_view type) {
  return count_integer_bits(type) > 0 || type == uuid_source_type || find_padded_length(type) > 0;
}

/// Empty if the column has none.
[[nodiscard]] inline std::string_view source_type_of(const column& of) {
  if (!of.default_value.schema || of.is_declared) return {};
  const std::string_view type = of.default_value.schema.parameter(source_type_parameter).value_or("");
  const bool is_whole = of.kind == type_kind::integer || (of.kind == type_kind::decimal && of.scale == 0);
  return (count_integer_bits(type) > 0 ? is_whole : of.kind == type_kind::text) ? type : "";
}

/// An empty type removes it.
inline void set_source_type(column& to, std::string_view type) {
  connect::schema& holder = to.default_value.schema;
  if (type == (holder ? holder.parameter(source_type_parameter).value_or("") : "")) return;
  const connect::schema plain = to.kind == type_kind::text ? connect::schema::string() : connect::schema::int64();
  connect::schema_parts parts = (holder ? holder : plain.optional()).parts();
  std::erase_if(parts.parameters, [](const auto& one) { return one.first == source_type_parameter; });
  if (!type.empty()) parts.parameters.emplace_back(source_type_parameter, type);
  holder = connect::schema(parts);
}

/// The source type that a field's schema names, or an empty text. A view's header has it after a colon.
[[nodiscard]] inline std::string_view read_source_type(const connect::schema& of) {
  if (!of) return {};
  const std::string_view named = of.parameter(values::postgres_type_parameter).value_or("");
  if (is_source_type(named)) return named;
  if (named == "uuid" || of.name() == "io.debezium.data.Uuid") return uuid_source_type;
  if (!of.name().empty()) return {};
  if (of.type() == connect::schema_type::int32) return "INTEGER";
  return of.type() == connect::schema_type::int16 || of.type() == connect::schema_type::int8 ? "SMALLINT" : "";
}

/// Whether it is a UUID as PostgreSQL prints it.
[[nodiscard]] inline bool is_uuid_text(std::string_view text) {
  constexpr std::string_view pattern = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
  return std::ranges::equal(text, pattern, [](char letter, char wanted) {
    return wanted == '-' ? letter == '-' : (letter >= '0' && letter <= '9') || (letter >= 'a' && letter <= 'f');
  });
}

[[nodiscard]] inline std::size_t count_characters(std::string_view text) {
  return static_cast<std::size_t>(std::ranges::count_if(text, [](char byte) { return (byte & 0xc0) != 0x80; }));
}

[[nodiscard]] inline bool fits_integer_bits(__int128_t number, int bits) {
  return (number < 0 ? ~number : number) >> (bits - 1) == 0;
}

/// A view's plan has a column's source type in a comment, as in `BIGINT /* INTEGER */`.
[[nodiscard]] inline std::string with_source_comment(std::string_view type, std::string_view source_type) {
  return fmt::format("{} /* {} */", type, source_type);
}
/// Empty if there is none.
[[nodiscard]] inline std::string_view read_source_comment(std::string_view type) {
  if (!type.ends_with(" */")) return {};
  type.remove_suffix(3);
  return type.substr(type.rfind(' ') + 1);
}
[[nodiscard]] inline std::string_view without_source_comment(std::string_view type) {
  return type.ends_with(" */") ? type.substr(0, type.rfind(" /* ")) : type;
}

}  // namespace moldau::sql
