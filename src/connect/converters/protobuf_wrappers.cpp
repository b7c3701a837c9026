#include "connect/converters/protobuf_wrappers.hpp"

#include <algorithm>
#include <string_view>

#include "connect/data/leaf_walk.hpp"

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
  if (!type) return type;
  if (!is_wrapper_message(type)) return replace_member_types(type, without_wrappers);
  const schema_parts outer = type.parts();
  schema_parts inner = type.field_type(0).parts();
  if (has_debezium_name(type)) inner.name = outer.name;
  inner.parameters.insert(inner.parameters.end(), outer.parameters.begin(), outer.parameters.end());
  return schema(inner).optional();
}

}  // namespace

void wrapper_opener::apply(typed_value& content) {
  if (!content.schema) return;
  if (!content.schema.is(given_)) {
    given_ = content.schema;
    opened_ = without_wrappers(given_);
  }
  content.value = convert_leaves(given_, opened_, content.value,
                                 [](const schema&, const schema&, const value& wrapper) { return wrapper["value"]; });
  content.schema = opened_;
}

}  // namespace moldau::connect
