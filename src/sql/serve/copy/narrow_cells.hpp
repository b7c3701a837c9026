#pragma once

#include <span>
#include <string>
#include <string_view>

#include "sql/serve/cell_text.hpp"

/// A copy keeps its cells in their columns' own types. PostgreSQL's port shows their source types (source_types.hpp).
namespace moldau::serve {

/// The field that a query on PostgreSQL's port gives for this column.
[[nodiscard]] result_field to_postgres_field(const sql::column& from);

/// The first of the row's columns whose source type doesn't hold its cell, or null.
[[nodiscard]] const sql::column* find_misfit(std::span<const sql::column> columns, std::string_view cells);

/// Appends a row with the cells of `narrow`, which are from `to_postgres_field`. The row must have no misfit.
void append_narrow_cells(std::string& to, std::span<const result_field> narrow, std::string_view cells);

/// A key's part as its column spells it: a UUID in small letters, and a `CHAR(n)` with its spaces. Nothing if it is no
/// value of that type.
[[nodiscard]] std::optional<std::string> normalize_text(std::string_view source_type, std::string_view text);

}  // namespace moldau::serve
