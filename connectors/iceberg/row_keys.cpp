#include "row_keys.hpp"

#include <algorithm>
#include <utility>

#include "core/values/envelope.hpp"
#include "core/values/java_text.hpp"
#include "core/values/json.hpp"
#include "members.hpp"

namespace moldau::connectors::iceberg {
namespace {

/// The JSON object in a text key, without JsonConverter's envelope; null for any other key.
value object_in_text(const value& key) {
  if (key.kind() != value_kind::string || !connect::detail::trim(key.text()).starts_with('{')) return {};
  const value parsed = values::parse_json(key.text()).value_or(value());
  return values::is_envelope(parsed) && parsed["payload"].kind() == value_kind::map ? parsed["payload"] : parsed;
}

/// In MongoDB, 7 and "7" are the ids of two documents, which one column would merge.
result<void> check_document_id(const field& columns, const value& row) {
  const field* const column = find_child(columns, document_id, false);
  if (column == nullptr || !row.type() || row[document_id].is_null()) return {};
  const bool is_text = row[document_id].kind() == value_kind::string;
  if (column->kind == type_kind::uuid || is_text == (column->kind == type_kind::string)) return {};
  return bad_data("The key column _id has the type " + type_name(*column) + ", but this _id is " +
                  (is_text ? "text" : "not text") + ", so it could replace another document's row");
}

/// Whether the record's key has this column, which is then in the source's replica identity.
bool key_has_column(const connect::record& one, std::string_view name, const value& content, bool ignores_case) {
  const value parsed = object_in_text(one.key);
  const members key(no_schema(), parsed.is_null() ? one.key : parsed);
  for (std::size_t i = 0; i < key.size(); ++i) {
    if (is_same_name(key.name(i), name, ignores_case)) return true;
  }
  if (key.is_valid()) return false;
  const std::string_view text = one.key.text();
  if (!text.starts_with("Struct{")) return values::java_text(one.key) == values::java_text(content);
  return text.starts_with("Struct{" + std::string(name) + "=") || text.contains("," + std::string(name) + "=");
}

}  // namespace

std::vector<std::string> key_member_names(const connect::record& one) {
  std::vector<std::string> out;
  const members key(one.key_schema, one.key);
  for (std::size_t i = 0; key.is_valid() && i < key.size(); ++i) out.emplace_back(key.name(i));
  return out;
}

bool key_decides_partition(const table_state& table, const field& key_columns) {
  if (table.spec.fields.empty() || table.spec_ids.size() > 1) return false;
  return std::ranges::all_of(
      table.spec.fields, [&](const partition_field& one) { return find_by_id(key_columns, one.source.id) != nullptr; });
}

result<field> row_keys::choose_columns(const table_schema& table, const std::vector<std::string>& id_columns,
                                       const connect::record& first, bool ignores_case) {
  std::vector<std::string> names = id_columns;
  if (names.empty()) {
    for (const field& column : table.root.children) {
      if (std::ranges::count(table.identifier_ids, column.id) > 0) names.push_back(column.name);
    }
    if (names.size() != table.identifier_ids.size()) return fatal("Upserts need identifier fields at the top level");
  }
  const bool is_from_record = names.empty();
  if (is_from_record) names = key_member_names(first);
  if (names.empty()) {
    return bad_data(
        "Upserts need a key: set iceberg.tables.default-id-columns, or give the records a struct as their key");
  }
  field out{.is_required = true};
  for (const field& column : table.root.children) {
    const auto is_named = [&](const std::string& name) {
      return find_child(table.root, name, ignores_case) == &column;
    };
    if (column.is_nested() || column.is_floating() || std::erase_if(names, is_named) == 0) continue;
    out.children.push_back(column);
    out.children.back().is_required = true;
  }
  if (names.empty()) return out;
  const std::string why =
      "The key " + names.front() + " must be a top-level column that is neither nested nor floating-point";
  return is_from_record ? bad_data(why) : fatal(why);
}

row_keys::row_keys(field columns, bool is_configured, bool ignores_case)
    : columns_(std::move(columns)),
      is_configured_(is_configured),
      ignores_case_(ignores_case),
      encoder_(columns_, {.ignores_case = ignores_case, .ignores_unknown_fields = true}) {}

result<void> row_keys::check_record_key(const connect::record& one, const change& what) const {
  const members key(one.key_schema, one.key);
  if (!key.is_valid() || (is_configured_ && !what.is_envelope)) return {};
  std::size_t shared = 0;
  for (std::size_t i = 0; i < key.size(); ++i)
    shared += find_child(columns_, key.name(i), ignores_case_) != nullptr ? 1U : 0U;
  // Rows with different keys would replace each other, or a delete would lack the values to find its row.
  if (shared == columns_.children.size() && (is_configured_ || shared == key.size())) return {};
  return bad_data(is_configured_
                      ? "The id-columns must be in the key of each change event"
                      : "The record's key has other fields than the table's key. Change the table's identifier "
                        "fields, or set id-columns");
}

result<void> row_keys::check_old_row(const connect::record& one, const change& what, const value& row) const {
  // A table without a key has its changes logged with whole rows.
  if (one.key.is_null() || (!what.is_envelope && !is_rewritten_delete(row))) return {};
  const members given(no_schema(), row);
  for (std::size_t i = 0; i < given.size(); ++i) {
    const std::string_view name = given.name(i);
    if (find_child(columns_, name, ignores_case_) == nullptr || key_has_column(one, name, given.at(i), ignores_case_))
      continue;
    // Without a schema, a column's default can't be recognised.
    if (row.type() && !looks_like_filler(row, name)) continue;
    return bad_data("The id column " + std::string(name) +
                    " isn't in the record's key, so its old value may be made up and delete the wrong row. Add it to "
                    "the source's message.key.columns");
  }
  return {};
}

result<void> row_keys::encode_row(const schema& type, const value& row, std::string& out) {
  MOLDAU_TRY(check_document_id(columns_, row));
  auto done = encoder_.encode(type, row, out);
  if (!done) done.error().message.insert(0, "The row's key is invalid: ");
  return done;
}

result<void> row_keys::encode_record_key(const connect::record& one, std::string& out) {
  if (members(one.key_schema, one.key).is_valid()) return encode_row(one.key_schema, one.key, out);
  if (const value object = object_in_text(one.key); !object.is_null()) return encode_row({}, object, out);
  // StringConverter's text of a struct has no quoting, so it can't be parsed.
  if (one.key.is_null() || columns_.children.size() > 1 || one.key.text().starts_with("Struct{"))
    return bad_data("A tombstone's key must hold the table's key columns, as a struct, a JSON object or one value");
  const schema type = one.key_schema ? schema::map(schema::string(), one.key_schema) : schema();
  return encode_row(type, value::map({{columns_.children[0].name, one.key}}), out);
}

bool row_keys::uses_record_key(const connect::record& one, const change& what) {
  // The old row of a delete event may be missing, or have filler values.
  return what.row->is_null() || (what.is_delete && what.is_envelope && members(one.key_schema, one.key).is_valid());
}

result<void> row_keys::encode(const connect::record& one, const change& what, std::string& out) {
  MOLDAU_TRY(check_record_key(one, what));
  if (uses_record_key(one, what)) return encode_record_key(one, out);
  if (what.is_delete) MOLDAU_TRY(check_old_row(one, what, *what.row));
  return encode_row(*what.row_type, *what.row, out);
}

bool row_keys::has_unrelated_key(const connect::record& one, const std::string& row_key) {
  return !one.key.is_null() && (!encode_record_key(one, record_key_) || record_key_ != row_key);
}

}  // namespace moldau::connectors::iceberg
