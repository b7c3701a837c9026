#include "logical_values.hpp"

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "core/values/logical_types.hpp"
#include "row_binary.hpp"

namespace moldau::connectors::clickhouse {
namespace {

using connect::schema;
using connect::value;
using connect::value_kind;
using values::logical_kind;

/// A value without a schema may still be a date, a time or a struct.
schema type_or_own(const schema& type, const value& one) {
  if (type) return type;
  if (one.kind() == value_kind::date) return schema::date();
  if (one.kind() == value_kind::time) return schema::time();
  return one.kind() == value_kind::timestamp ? schema::timestamp() : one.type();
}

/// Debezium's numbers needn't be in the column's unit.
value to_time(const column_type& type, const schema& from_type, const value& from) {
  if (from.kind() != value_kind::int32 && from.kind() != value_kind::int64) return from;
  const values::logical_type logical = values::logical_type_of(from_type);
  if (logical.kind == logical_kind::date) return value::date(static_cast<std::int32_t>(from.integer()));
  if (type.kind == type_kind::time) {
    if (logical.fraction_digits == type.scale) return from;
    // Text can't name a time beyond one day.
    const bool is_span = logical.kind == logical_kind::time || logical.kind == logical_kind::duration;
    const auto time = values::read_time(logical, from);
    if (const auto count = is_span && time ? time->count(type.scale) : std::nullopt) return *count;
  }
  const value text = values::to_readable(from_type, from);
  // Like any number, a local timestamp counts from 1970 in UTC, whatever the column's zone.
  const bool lacks_zone = logical.kind == logical_kind::local_timestamp && text.kind() == value_kind::string;
  return lacks_zone ? value(std::string(text.text()) + "Z") : text;
}

value to_array(const column_type& type, const schema& from_type, const value& from, bool keeps_types) {
  if (from.kind() != value_kind::array) return from;
  std::vector<value> items;
  for (const value& item : from.items()) {
    items.push_back(to_column_value(type.children[0], from_type.items(), item, keeps_types));
  }
  return value::array(items);
}

value to_map(const column_type& type, const schema& from_type, const value& from, bool keeps_types) {
  if (from.kind() != value_kind::map && from.kind() != value_kind::structure) return from;
  std::vector<value::entry> entries;
  for (std::size_t i = 0; i < from.map_size(); ++i) {
    entries.emplace_back(to_column_value(type.children[0], from_type.keys(), from.map_key(i), keeps_types),
                         to_column_value(type.children[1], from_type.items(), from.map_value(i), keeps_types));
  }
  for (std::size_t i = 0; i < from.items().size(); ++i) {
    entries.emplace_back(from.type().field_name(i),
                         to_column_value(type.children[1], from.type().field_type(i), from.items()[i], keeps_types));
  }
  return value::map(entries);
}

value to_tuple(const column_type& type, const schema& from_type, const value& from, bool keeps_types) {
  const auto convert = [&](std::size_t element, const schema& part, const value& one) {
    return element < type.children.size() ? to_column_value(type.children[element], part, one, keeps_types) : one;
  };
  const auto element_named = [&](std::string_view name) {
    return static_cast<std::size_t>(std::ranges::find(type.labels, name) - type.labels.begin());
  };
  if (from.kind() == value_kind::map) {
    std::vector<value::entry> entries;
    for (std::size_t i = 0; i < from.map_size(); ++i) {
      entries.emplace_back(from.map_key(i),
                           convert(element_named(from.map_key(i).text()), from_type.items(), from.map_value(i)));
    }
    return value::map(entries);
  }
  if (from.items().empty()) return from;
  const schema& fields = from.type();
  std::vector<value> items(from.items().begin(), from.items().end());
  for (std::size_t i = 0; i < items.size(); ++i) {
    const std::size_t element = fields && !type.labels.empty() ? element_named(fields.field_name(i)) : i;
    items[i] = convert(element, fields ? fields.field_type(i) : from_type.items(), items[i]);
  }
  return fields ? value::structure(fields, items) : value::array(items);
}

/// Connect's own dates and times choose their alternative by their kind.
value to_variant(const column_type& type, const schema& from_type, const value& from) {
  const logical_kind kind = values::logical_type_of(from_type).kind;
  const bool is_span = kind == logical_kind::time || kind == logical_kind::duration;
  const bool is_time_of_connect = from.kind() >= value_kind::date && from.kind() <= value_kind::timestamp;
  const type_kind wanted = is_span                      ? type_kind::time
                           : kind == logical_kind::date ? type_kind::date
                                                        : type_kind::date_time;
  const auto own = std::ranges::find(type.children, wanted, &column_type::kind);
  if (own != type.children.end() && is_time_of_connect) return from;
  if (own != type.children.end() && kind == logical_kind::date) return to_time(*own, from_type, from);
  return values::to_readable(from_type, from);
}

}  // namespace

bool may_need_conversion(const schema& from_type) {
  if (!from_type) return false;
  return !from_type.name().empty() || from_type.field_count() > 0 || may_need_conversion(from_type.items()) ||
         may_need_conversion(from_type.keys());
}

value to_column_value(const column_type& type, const schema& given, const value& from, bool keeps_types) {
  const schema from_type = type_or_own(given, from);
  if (!from_type || from.is_null()) return from;
  if (type.kind == type_kind::nullable) return to_column_value(type.children[0], from_type, from, keeps_types);
  if (const value* const branch = union_branch(from);
      branch != nullptr && (type.kind < type_kind::json || type.kind == type_kind::variant)) {
    const auto index = static_cast<std::size_t>(branch - from.items().data());
    return to_column_value(type, from.type().field_type(index), *branch, keeps_types);
  }
  const bool is_decimal = values::logical_type_of(from_type).kind == logical_kind::decimal;
  switch (type.kind) {
    case type_kind::array:
      return to_array(type, from_type, from, keeps_types);
    case type_kind::map:
      return to_map(type, from_type, from, keeps_types);
    case type_kind::tuple:
      return to_tuple(type, from_type, from, keeps_types);
    case type_kind::date:
    case type_kind::date_time:
    case type_kind::time:
      if (!is_decimal) return to_time(type, from_type, from);
      break;
    case type_kind::variant:
      return keeps_types ? to_variant(type, from_type, from) : from;
    case type_kind::string:
    case type_kind::fixed_string:
    case type_kind::json:
      if (keeps_types) return values::to_readable(from_type, from);
      break;
    default:
      break;
  }
  return is_decimal && from.kind() == value_kind::structure ? values::read_decimal(from).value_or(from) : from;
}

}  // namespace moldau::connectors::clickhouse
