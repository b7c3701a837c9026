#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "core/values/json_cursor.hpp"
#include "moldau/connect/value.hpp"

namespace moldau::values {

/// Which kind a value of this schema has.
[[nodiscard]] connect::value_kind kind_of(const connect::schema& type);

/// Reads a value whose schema is known straight from its JSON, if that is written as converters write it: without
/// spaces and escapes, all fields in the schema's order, numbers within their type. Nothing: read it the ordinary way,
/// which also tells what is wrong.
class quick_typed_json {
 public:
  /// `text` is that value and nothing else.
  [[nodiscard]] std::optional<connect::value> read(const connect::schema& type, std::string_view text);

 private:
  [[nodiscard]] bool read_into_fields(const connect::schema& type);
  [[nodiscard]] bool read_null(const connect::schema& type);
  [[nodiscard]] bool read_number(connect::value_kind kind);
  [[nodiscard]] bool read_fraction(connect::value_kind kind);
  [[nodiscard]] bool read_text(connect::value_kind kind, const connect::schema& type);
  [[nodiscard]] bool read_structure(const connect::schema& type);

  json_cursor in_;
  /// Values that aren't in a structure yet.
  std::vector<connect::value> fields_;
};

}  // namespace moldau::values
