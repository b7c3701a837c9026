#pragma once

#include "core/values/change_event.hpp"

/// Sources such as MQTT's and MongoDB's pass a JSON document on as one text, or as bytes.
namespace moldau::values {

/// The JSON object in such a value. Any other value stays.
[[nodiscard]] connect::typed_value open_document(const connect::typed_value& from);

/// Turns the ids, numbers and dates of MongoDB's Extended JSON into text, numbers and ISO 8601, at any depth.
[[nodiscard]] connect::value simplify_extended_json(const connect::value& from);

/// As `read_row`, with the row as `to_readable` gives it. It also opens documents, and MongoDB's own change events.
[[nodiscard]] result<row_change> read_readable_row(const connect::typed_value& from);

}  // namespace moldau::values
