#pragma once

#include "cdc/postgres/postgres_catalog.hpp"

/// Large (TOAST) values, which the log doesn't have if an update has left them alone.
namespace moldau::connectors::cdc {

/// Whether consumers expect the placeholder in such a field: text, bytes, and plain arrays of them.
[[nodiscard]] bool has_plain_placeholder(const field_type& type);
/// The placeholder as a value of that field; null if the type has none.
[[nodiscard]] value placeholder_for(const field_converter& converter, const values::value_placeholder& placeholder);

/// A row as the table has it now.
struct stored_row {
  /// The transaction, or subtransaction, that wrote this version.
  std::uint32_t xmin = 0;
  /// One for each of the relation's columns; null for those that weren't asked for.
  std::vector<std::optional<std::string>> cells;

  [[nodiscard]] tuple_cell cell(std::size_t column) const {
    return cells.at(column) ? tuple_cell{tuple_cell::state::text, *cells[column]} : tuple_cell{};
  }
};

/// Reads those columns of the row that has the replica identity of `changed`. Nothing if there isn't exactly one.
[[nodiscard]] result<std::optional<stored_row>> read_stored_row(postgres_session& session, const relation& described,
                                                                std::span<const tuple_cell> changed,
                                                                std::span<const std::size_t> columns);

}  // namespace moldau::connectors::cdc
