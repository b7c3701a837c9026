#pragma once

#include <cstdint>

#include "moldau/connect/transform.hpp"

/// Debezium's change events, with or without a schema.
namespace moldau::values {

enum class row_operation : std::uint8_t {
  /// The value is no change event, so it is the row itself.
  none,
  snapshot,
  insert,
  update,
  /// A delete event, a tombstone, or a row whose field `__deleted` is true.
  remove,
  /// All earlier rows of the table are gone. The row is null.
  truncate,
};

struct row_change {
  row_operation operation = row_operation::none;
  /// The row after the change. For a removal it is the row before, which may be null or hold only the key's columns.
  connect::typed_value row = {};
};

/// Whether the value has `op`, `before` or `after`, and a `source` that names its connector.
[[nodiscard]] bool is_change_event(const connect::value& one);

/// The row of any record's value. MongoDB's documents are parsed, and have no schema.
/// Errors: `bad_data` for an unknown operation, and for an insert or update without its row.
[[nodiscard]] result<row_change> read_row(const connect::typed_value& from);

}  // namespace moldau::values
