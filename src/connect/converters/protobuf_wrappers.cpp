#include "connect/converters/protobuf_wrappers.hpp"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <vector>

namespace moldau::connect {
namespace {

constexpr std::string_view wrapper_messages[] = {"BoolValue",   "Int32Value",  "UInt32Value",
                                                 "Int64Value",  "UInt64Value", "FloatValue",
                                                 "DoubleValue", "StringValue", "BytesValue"};

/// A wrapper that holds one of Debezium's types is read with that type's name.
bool has_debezium_name(const schema& type) {
  return type.name().starts_with("io.debezium.");
}

bool is_wrapper_message(const schema& type) {
  return type.field_count() == 1 && type.field_name(0) == "value" && type.field_type(0) &&
         type.field_type(0).type() < schema_type::array &&
         (has_debezium_name(type) || std::ranges::count(wrapper_messages, type.name()) > 0);
}

schema without_wrappers(const schema& type) {
  if (!type || type.type() < schema_type::array) return type;
  schema_parts parts = type.parts();
  if (is_wrapper_message(type)) {
    schema_parts inner = type.field_type(0).parts();
    if (has_debezium_name(type)) inner.name = parts.name;
    inner.parameters.insert(inner.parameters.end(), parts.parameters.begin(), parts.parameters.end());
    return schema(inner).optional();
  }
  parts.items = without_wrappers(type.items());
  bool is_same = parts.items.is(type.items());
  for (std::size_t i = 0; i < parts.fields.size(); ++i) {
    parts.fields[i].second = without_wrappers(type.field_type(i));
    is_same &= parts.fields[i].second.is(type.field_type(i));
  }
  return is_same ? type : schema(parts);
}

value open_wrappers(const schema& given, const schema& opened, const value& one) {
  if (one.is_null() || given.is(opened)) return one;
  if (opened.type() < schema_type::array) return one["value"];
  if (opened.type() == schema_type::map) {
    std::vector<value::entry> entries(one.map_size());
    for (std::size_t i = 0; i < entries.size(); ++i) {
      entries[i] = {one.map_key(i), open_wrappers(given.items(), opened.items(), one.map_value(i))};
    }
    return value::map(entries);
  }
  std::vector<value> items(one.items().begin(), one.items().end());
  if (opened.type() == schema_type::array) {
    for (value& item : items) item = open_wrappers(given.items(), opened.items(), item);
    return value::array(items);
  }
  for (std::size_t i = 0; i < items.size(); ++i) {
    items[i] = open_wrappers(given.field_type(i), opened.field_type(i), items[i]);
  }
  return value::structure(opened, items);
}

}  // namespace

void wrapper_opener::apply(typed_value& content) {
  if (!content.schema) return;
  if (!content.schema.is(given_)) {
    given_ = content.schema;
    opened_ = without_wrappers(given_);
  }
  content.value = open_wrappers(given_, opened_, content.value);
  content.schema = opened_;
}

}  // namespace moldau::connect
