#include "sql/source/row_key.hpp"

namespace moldau::connectors::sql {

result<void> row_key::add_to(connect::record& one) {
  if (columns_.empty()) return {};
  if (!row_type_.is(one.value_schema)) {
    connect::schema type = connect::schema::structure(std::string(one.value_schema.name()) + "Key");
    indexes_.clear();
    for (const std::string& name : columns_) {
      const auto index = one.value_schema.index_of(name);
      if (!index) {
        return connect::fatal("The rows of " + one.topic + " lack the primary key's column " + name +
                              ". Restart the task if the key has changed, or set key.by.primary.key=false");
      }
      indexes_.push_back(*index);
      type = type.field(name, one.value_schema.field_type(*index));
    }
    row_type_ = one.value_schema;
    key_type_ = std::move(type);
  }
  std::vector<connect::value> parts;
  parts.reserve(indexes_.size());
  for (const std::size_t index : indexes_) parts.push_back(one.value.items()[index]);
  one.key_schema = key_type_;
  one.key = connect::value::structure(key_type_, parts);
  return {};
}

}  // namespace moldau::connectors::sql
