#pragma once

#include <cstdint>
#include <string_view>

#include "core/values/json_cursor.hpp"
#include "moldau/connect/value.hpp"

namespace moldau::records {

/// Any field may come as `value`. The kinds after it are shortcuts that save an allocation.
enum class cell_kind : std::uint8_t {
  /// The row has no such field, as with an older version of its schema.
  missing,
  null,
  /// `value` holds it, and isn't null.
  value,
  /// `text` is a string in UTF-8, without escapes. It has no logical type.
  text,
  /// `number` is a number of plain JSON as it is written, of any size.
  json_number,
  /// `text` is a valid object or array of plain JSON.
  json,
};

/// One field of a row. Only `type` and the member that `kind` names have a meaning.
struct cell {
  cell_kind kind = cell_kind::missing;
  /// The writer's schema of the field; null without one.
  const connect::schema* type = nullptr;
  connect::value value = {};
  std::string_view text = {};
  values::json_number number = {};
};

}  // namespace moldau::records
