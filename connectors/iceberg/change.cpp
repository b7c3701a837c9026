#include "change.hpp"

#include "core/values/field_path.hpp"
#include "members.hpp"

namespace moldau::connectors::iceberg {
namespace {

/// Debezium's letters, and those of Apache's transforms.
result<bool> is_delete_operation(std::string_view operation) {
  const auto is_any = [&](std::initializer_list<std::string_view> names) {
    return std::ranges::any_of(names, [&](std::string_view name) { return is_same_name(name, operation, true); });
  };
  if (is_any({"d", "delete"})) return true;
  if (is_any({"c", "u", "r", "i", "insert", "update"})) return false;
  if (operation == "t") return bad_data("A TRUNCATE can't be applied to an Iceberg table");
  return bad_data("The operation '" + std::string(operation.substr(0, 20)) + "' isn't one of c, r, i, u and d");
}

result<bool> read_deleted_marker(const value& marker) {
  if (marker.is_null()) return false;
  if (marker.kind() == value_kind::boolean) return marker.boolean();
  if (marker.kind() == value_kind::string) {
    if (is_same_name("true", marker.text(), true)) return true;
    if (is_same_name("false", marker.text(), true)) return false;
  }
  return bad_data("The field " + std::string(deleted_marker) + " must be true or false");
}

bool is_change_envelope(const value& one) {
  if (one["op"].kind() != value_kind::string || one.find("source") == nullptr) return false;
  // An audit table's own columns may have these names.
  if (is_captured_row(one) || one.find(document_id) != nullptr) return false;
  const auto is_row = [](const value* row) {
    return row != nullptr && (row->is_null() || row->kind() == value_kind::structure || row->kind() == value_kind::map);
  };
  return is_row(one.find("after")) || is_row(one.find("before"));
}

result<change> read_envelope(const value& envelope) {
  MOLDAU_TRY_ASSIGN(const bool is_delete, is_delete_operation(envelope["op"].text()));
  const value& row = envelope[is_delete ? "before" : "after"];
  if (!is_delete && row.is_null()) return bad_data("The change event has no row in its field after");
  const value& before = envelope["before"];
  return change{is_delete, true, &row, &row.type(), is_delete || before.is_null() ? nullptr : &before};
}

}  // namespace

bool is_captured_row(const value& row) {
  const schema& type = row.type();
  return type && (type.name().ends_with(".Value") || type.name().ends_with(".Key") || type.index_of(document_id));
}

bool has_change_fields(const value& row) {
  return is_change_envelope(row) || row[deleted_marker].kind() == value_kind::string || row.find("__op") != nullptr;
}

bool is_rewritten_delete(const value& row) {
  return is_same_name("true", row[deleted_marker].text(), true);
}

bool looks_like_filler(const value& row, std::string_view name) {
  const value& one = row[name];
  if (const auto index = row.type() ? row.type().index_of(name) : std::nullopt) {
    if (row.type().field_type(*index).default_value() == one) return true;
  }
  if (one.kind() == value_kind::string) {
    const std::string_view text = one.text();
    return text.find_first_not_of("0-.:Z") == std::string_view::npos || text == "1970-01-01Z" ||
           text.starts_with("1970-01-01T00:00:00");
  }
  if (one.kind() == value_kind::structure) return looks_like_filler(one, "value");
  return one.number() == 0 && std::ranges::all_of(one.bytes(), [](std::byte each) { return each == std::byte{0}; });
}

result<change> read_change(const connect::record& one, const sink_options& options) {
  change out{.is_delete = one.value.is_null(), .row = &one.value, .row_type = &one.value_schema};
  if (!options.upserts || out.is_delete) return out;
  if (is_change_envelope(one.value)) return read_envelope(one.value);
  MOLDAU_TRY_ASSIGN(out.is_delete, read_deleted_marker(one.value[deleted_marker]));
  if (options.cdc_field.empty() || out.is_delete) return out;
  const value* const operation = values::find_field(one.value, options.cdc_field);
  if (operation == nullptr) return bad_data("The record has no field " + options.cdc_field + " with its operation");
  MOLDAU_TRY_ASSIGN(out.is_delete, is_delete_operation(operation->text()));
  return out;
}

}  // namespace moldau::connectors::iceberg
