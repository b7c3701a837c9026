#pragma once

#include <chrono>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "sql/serve/cell_text.hpp"

/// PostgreSQL's types, and cells in their text and binary forms.
namespace moldau::serve::postgres {

struct type_entry {
  std::uint32_t oid = 0;
  std::uint32_t array_oid = 0;
  std::string_view name;
  /// As `format_type` gives it.
  std::string_view sql_name;
  result_kind kind = result_kind::text;
  /// -1 if it varies.
  std::int16_t size_bytes = -1;
};

/// The first entry of each kind is the type of results. The others occur only in parameters.
[[nodiscard]] std::span<const type_entry> list_types();
/// The entry of this type or of this array's items; null if there is none.
[[nodiscard]] const type_entry* find_type(std::uint32_t oid);

struct column_type {
  std::uint32_t oid = 0;
  std::int16_t size_bytes = -1;
  std::int32_t modifier = -1;
};

/// A list of scalars is an array. Structures, maps and other lists are JSON.
[[nodiscard]] column_type to_column_type(const result_field& of);

/// Appends the value with its length. `zone` is for instants in text, and is null for UTC.
void append_value(std::string& to, const result_field& type, cell_content cell, bool is_binary,
                  const std::chrono::time_zone* zone);
/// The text alone.
void append_text(std::string& to, const result_field& type, std::string_view cell, const std::chrono::time_zone* zone);
/// With quotes, if an array's syntax needs them.
void append_array_item(std::string& to, std::string_view text);

/// PostgreSQL counts from the year 2000.
inline constexpr std::int32_t epoch_days = 10'957;

}  // namespace moldau::serve::postgres
