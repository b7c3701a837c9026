#include "core/values/documents.hpp"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/values/json.hpp"
#include "core/values/json_detection.hpp"
#include "core/values/logical_types.hpp"
#include "core/values/wrapped_rows.hpp"
#include "core/values/written_numbers.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::values {

using connect::typed_value;
using connect::value;
using connect::value_kind;

namespace {

/// Of an object with one member, such as `{"$oid": "…"}`.
std::optional<value> read_extended_scalar(std::string_view name, const value& content) {
  const bool is_text = content.kind() == value_kind::string;
  if (is_text && (name == "$oid" || name == "$date")) return content;
  if (name == "$date" && content.kind() == value_kind::int64) {
    return to_readable(connect::schema::timestamp(), value::timestamp(content.integer()));
  }
  const bool is_number =
      name == "$numberDecimal" || name == "$numberLong" || name == "$numberInt" || name == "$numberDouble";
  // NaN and the infinities stay text.
  if (is_text && is_number) return parse_json(content.text(), json_fractions::decimal).value_or(content);
  return std::nullopt;
}

bool is_mongodb_event(const value& one) {
  return one["operationType"].kind() == value_kind::string && !one["_id"].is_null() && !one["ns"].is_null();
}

result<row_change> read_mongodb_event(const value& event) {
  const std::string_view operation = event["operationType"].text();
  if (operation == "delete") return row_change{row_operation::remove, open_document({{}, event["documentKey"]})};
  if (operation == "drop") return row_change{row_operation::truncate};
  if (event["fullDocument"].is_null()) {
    return connect::bad_data("MongoDB's event '" + std::string(operation.substr(0, 30)) +
                             "' has no fullDocument. For updates, set the source's "
                             "change.stream.full.document=updateLookup");
  }
  return row_change{operation == "insert" ? row_operation::insert : row_operation::update,
                    open_document({event["fullDocument"].type(), event["fullDocument"]})};
}

}  // namespace

typed_value open_document(const typed_value& from) {
  const std::string_view text = as_text(from.value.bytes());
  if (from.value.kind() == value_kind::decimal || first_json_character(text) != '{') return from;
  auto parsed = parse_json(text, json_fractions::decimal);
  return parsed ? typed_value{.value = *std::move(parsed)} : from;
}

value simplify_extended_json(const value& from) {
  if (from.kind() == value_kind::array) {
    std::vector<value> items(from.items().begin(), from.items().end());
    for (value& item : items) item = simplify_extended_json(item);
    return value::array(items);
  }
  if (from.map_size() == 0) return from;
  std::vector<value::entry> entries(from.map_size());
  for (std::size_t i = 0; i < entries.size(); ++i) {
    entries[i] = {from.map_key(i), simplify_extended_json(from.map_value(i))};
  }
  if (entries.size() == 1) {
    if (auto scalar = read_extended_scalar(entries[0].first.text(), entries[0].second)) return *std::move(scalar);
  }
  return value::map(entries);
}

bool is_document_event(const value& one) {
  return is_mongodb_event(one) || (is_change_event(one) && one["source"]["connector"].text() == "mongodb");
}

result<row_change> read_event_row(const typed_value& event) {
  return is_mongodb_event(event.value) ? read_mongodb_event(event.value) : read_row(event);
}

result<typed_value> to_plain_document(const typed_value& row) {
  if (row.value.kind() != value_kind::map) return row;
  const value simple = row.value.find("_id") != nullptr ? simplify_extended_json(row.value) : row.value;
  // Otherwise each fraction would be a decimal with a scale of its own.
  MOLDAU_TRY_ASSIGN(value plain, parse_record_json(to_json(simple)));
  return typed_value{.value = std::move(plain)};
}

result<row_change> read_readable_row(const typed_value& from) {
  MOLDAU_TRY_ASSIGN(row_change out, read_event_row(open_document(from)));
  const value row = to_readable(out.row.schema, out.row.value);
  // Every document of MongoDB has this field.
  out.row = {.value = row.find("_id") != nullptr ? simplify_extended_json(row) : row};
  return out;
}

}  // namespace moldau::values
