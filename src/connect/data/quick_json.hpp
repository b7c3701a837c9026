#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "data/json_cursor.hpp"
#include "moldau/connect/value.hpp"

namespace moldau::connect {

/// Which kind a value of this schema has.
[[nodiscard]] value_kind kind_of(const schema& type);

/// Reads a value whose schema is known straight from its JSON, if that is written as converters write it: without
/// spaces and escapes, all fields in the schema's order, numbers within their type. Nothing: read it the ordinary way,
/// which also tells what is wrong.
class quick_json {
 public:
  /// `text` is that value and nothing else.
  [[nodiscard]] std::optional<value> read(const schema& type, std::string_view text);

 private:
  [[nodiscard]] bool read_into_fields(const schema& type);
  [[nodiscard]] bool read_null(const schema& type);
  [[nodiscard]] bool read_number(value_kind kind);
  [[nodiscard]] bool read_fraction(value_kind kind);
  [[nodiscard]] bool read_text(value_kind kind, const schema& type);
  [[nodiscard]] bool read_structure(const schema& type);

  data::json_cursor in_;
  /// Values that aren't in a structure yet.
  std::vector<value> fields_;
};

}  // namespace moldau::connect
