#pragma once

#include <cstddef>
#include <vector>

#include "moldau/connect/value.hpp"

/// Replaces some types inside a schema, and then their values. A leaf is a part that is replaced as a whole.
namespace moldau::connect {

/// Returns `type` with `replace` applied to its items and fields, or `type` itself if none of them changes. The result
/// has no default, because that would have the old schema.
template <typename Replace>
[[nodiscard]] schema replace_member_types(const schema& type, const Replace& replace) {
  if (type.type() < schema_type::array) return type;
  schema_parts parts = type.parts();
  parts.items = replace(type.items());
  bool is_same = parts.items.is(type.items());
  for (std::size_t i = 0; i < parts.fields.size(); ++i) {
    parts.fields[i].second = replace(type.field_type(i));
    is_same &= parts.fields[i].second.is(type.field_type(i));
  }
  if (is_same) return type;
  parts.default_value.reset();
  return schema(parts);
}

/// Converts a value of the schema `given` to the schema `wanted`, which has the same members except in its leaves.
/// `convert(given, wanted, value)` gets each leaf whose type differs, unless it is null.
template <typename Convert>
[[nodiscard]] value convert_leaves(const schema& given, const schema& wanted, const value& one,
                                   const Convert& convert) {
  if (one.is_null() || given.is(wanted)) return one;
  if (wanted.type() < schema_type::array) return convert(given, wanted, one);
  if (wanted.type() == schema_type::map) {
    std::vector<value::entry> entries(one.map_size());
    for (std::size_t i = 0; i < entries.size(); ++i) {
      entries[i] = {one.map_key(i), convert_leaves(given.items(), wanted.items(), one.map_value(i), convert)};
    }
    return value::map(entries);
  }
  std::vector<value> items(one.items().begin(), one.items().end());
  if (wanted.type() == schema_type::array) {
    for (value& item : items) item = convert_leaves(given.items(), wanted.items(), item, convert);
    return value::array(items);
  }
  if (items.size() != given.field_count()) return one;
  for (std::size_t i = 0; i < items.size(); ++i) {
    items[i] = convert_leaves(given.field_type(i), wanted.field_type(i), items[i], convert);
  }
  return value::structure(wanted, items);
}

}  // namespace moldau::connect
