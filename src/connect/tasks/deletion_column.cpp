#include "connect/tasks/deletion_column.hpp"

#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "connect/transforms/marked_deletions.hpp"
#include "core/values/json.hpp"
#include "sql/records/json_types.hpp"

namespace moldau::connect {
namespace {

/// Nothing if the type lacks one of the deletion's fields, or can't hold its value.
std::optional<value> to_typed_deletion(const schema& type, const value& deletion) {
  std::vector<value> fields(type.field_count());
  for (std::size_t i = 0; i < deletion.map_size(); ++i) {
    const auto index = type.index_of(deletion.map_key(i).text());
    if (!index) return std::nullopt;
    const schema& field = type.field_type(*index);
    // ExtractNewRecordState's own marker is a text.
    const bool is_text_marker = type.field_name(*index) == deletion_marker && field.type() == schema_type::string;
    const auto json = values::parse_json(values::to_json(deletion.map_value(i)));
    auto typed = is_text_marker ? value("true") : json ? records::apply_json_type(field, *json) : std::nullopt;
    if (!typed) return std::nullopt;
    fields[*index] = *std::move(typed);
  }
  return value::structure(type, fields);
}

}  // namespace

void deletion_column::follow(const schema& row_type) {
  if (row_type.is(given_)) return;
  given_ = row_type;
  schema_parts parts = row_type.parts();
  parts.default_value.reset();
  for (auto& [name, field] : parts.fields) field = field.optional();
  if (!row_type.index_of(deletion_marker)) parts.fields.emplace_back(deletion_marker, schema::boolean().optional());
  extended_ = schema(parts);
}

void deletion_column::apply(typed_value& row, const schema& key_type, bool is_captured) {
  if (const schema& type = row.value.type()) {
    follow(type);
    has_deletions_ = has_deletions_ || is_captured || type.name().ends_with(".Value");
    if (!has_deletions_) return;
    std::vector<value> fields(row.value.items().begin(), row.value.items().end());
    fields.resize(extended_.field_count(), value(false));
    row = {extended_, value::structure(extended_, fields)};
    return;
  }
  if (row.value[deletion_marker] != value(true)) {
    // The deletions of rows without a schema get none either, so that their key has the same column.
    if (!given_ && row.value.kind() == value_kind::map) follow(schema::structure());
    return;
  }
  has_deletions_ = true;
  if (!given_ && key_type && key_type.type() == schema_type::structure) follow(key_type);
  if (auto typed = given_ ? to_typed_deletion(extended_, row.value) : std::nullopt)
    row = {extended_, *std::move(typed)};
}

}  // namespace moldau::connect
