#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "column_type.hpp"
#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"

/// Single values in ClickHouse's RowBinary format.
namespace moldau::connectors::clickhouse {

void append_varint(std::string& to, std::uint64_t number);
void append_string(std::string& to, std::string_view text);

/// Errors: `bad_data` if the column can't hold `from` unchanged. `to` may then end with a part of the value.
[[nodiscard]] result<void> append_value(std::string& to, const column_type& type, const connect::value& from);

/// Appends the value that ClickHouse gives an omitted column without a DEFAULT: NULL, zero or empty.
void append_empty_value(std::string& to, const column_type& type);

/// The branch that is set, if `from` is a union as converters represent those of Avro, JSON Schema and Protobuf.
[[nodiscard]] const connect::value* union_branch(const connect::value& from);

/// Calls `visit(name, value)` for each field of a struct or entry of a map. False if a key isn't text.
template <typename Visitor>
bool for_each_field(const connect::value& object, Visitor visit) {
  if (object.kind() == connect::value_kind::structure) {
    const auto fields = object.items();
    for (std::size_t i = 0; i < fields.size(); ++i) visit(object.type().field_name(i), fields[i]);
    return true;
  }
  for (std::size_t i = 0; i < object.map_size(); ++i) {
    if (object.map_key(i).kind() != connect::value_kind::string) return false;
    visit(object.map_key(i).text(), object.map_value(i));
  }
  return object.kind() == connect::value_kind::map;
}

}  // namespace moldau::connectors::clickhouse
