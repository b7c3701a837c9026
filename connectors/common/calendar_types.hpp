#pragma once

#include "core/values/logical_types.hpp"

namespace moldau::connectors {

/// Whether the schema is a date or a timestamp, of Connect or of Debezium. `type` may be none.
[[nodiscard]] inline bool is_calendar_type(const connect::schema& type) {
  using enum values::logical_kind;
  const values::logical_kind kind = values::logical_type_of(type).kind;
  return kind == date || kind == local_timestamp || kind == instant;
}

/// For a target that takes a number for milliseconds: Debezium's dates and timestamps in other units become ISO 8601.
[[nodiscard]] inline connect::value to_text_or_ms(const connect::schema& type, const connect::value& one) {
  if (!is_calendar_type(type) || type.name() == connect::date_name) return one;
  const values::logical_type logical = values::logical_type_of(type);
  const bool is_ready = logical.fraction_digits == 3 || one.kind() == connect::value_kind::string;
  // Debezium's IsoDate ends with a Z, which few parsers take.
  return is_ready && logical.kind != values::logical_kind::date ? one : values::to_readable(type, one);
}

}  // namespace moldau::connectors
