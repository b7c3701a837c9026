#include "streams/rows/row_decoder.hpp"

#include <vector>

#include "core/values/base64.hpp"
#include "core/values/documents.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "moldau/connect/connector.hpp"
#include "streams/topology/id_prefix_serde.hpp"

namespace moldau::streams {
namespace {

using connect::bad_data;
using connect::value;
using connect::value_kind;

constexpr std::string_view truncation_advice =
    "a table of Streams can't delete all rows at once. To continue with the earlier rows, set on_read_error to skip "
    "the record. "
    "skipped.operations=t in the source connector keeps such records out of the topic";

/// PostgreSQL doesn't log a large value that an update left unchanged, so change data capture sends a placeholder.
bool is_placeholder(const value& column) {
  if (column.items().size() == 1) return is_placeholder(column.items()[0]);
  const std::string_view text = as_text(column.bytes());
  return text == "__debezium_unavailable_value" || text == "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==";
}

/// Reading a missing column fails, whereas a placeholder would pass for the column's value.
value without_placeholders(const value& row) {
  std::vector<value::entry> kept;
  kept.reserve(row.map_size());
  for (std::size_t i = 0; i < row.map_size(); ++i) {
    if (!is_placeholder(row.map_value(i))) kept.emplace_back(row.map_key(i), row.map_value(i));
  }
  return kept.size() == row.map_size() ? row : value::map(kept);
}

/// MongoDB's sources write a key, or its only field, as the text of Extended JSON.
value open_key(const value& key) {
  return values::simplify_extended_json(values::open_document({.value = key}).value);
}

value to_text_key(const value& key) {
  if (key.map_size() <= 1) {
    value only = key.map_size() == 1 ? key.map_value(0) : key;
    if (only.text().starts_with(R"({"$)")) only = open_key(only);
    return only.is_null() ? only : value(column_text(only));
  }
  std::vector<value> columns;
  columns.reserve(key.map_size());
  for (std::size_t i = 0; i < key.map_size(); ++i) {
    columns.push_back(key.map_value(i).is_null() ? value() : value(column_text(key.map_value(i))));
  }
  return values::to_json(value::array(columns));
}

}  // namespace

std::string column_text(const value& column) {
  if (column.kind() == value_kind::string) return std::string(column.text());
  if (column.kind() != value_kind::bytes) return values::to_json(column);
  std::string out;
  values::append_base64(out, column.bytes());
  return out;
}

result<std::optional<bytes_view>> row_decoder::decode(std::optional<bytes_view> from) {
  value plain;
  if (from) {
    MOLDAU_TRY_ASSIGN(plain, how_.part == row_part::value ? read_row(*from) : read_key(*from));
  }
  if (plain.is_null() && how_.is_of_table && how_.part != row_part::value) {
    // A key is read before its value, which would tell the two causes apart.
    return bad_data(
        "a table's record needs a key, and this one has none. If no record has one, give the source connector the "
        "transform ValueToKey, or read the topic as a stream and call select_key and to_table. Otherwise this may be "
        "the record of a TRUNCATE, and " +
        std::string(truncation_advice));
  }
  if (plain.is_null()) return std::nullopt;
  text_.clear();
  if (how_.part == row_part::text_key) {
    text_ = plain.text();
  } else {
    MOLDAU_TRY(values::append_json(text_, plain));
  }
  return as_bytes(text_);
}

result<connect::typed_value> row_decoder::read_content(bytes_view from) {
  if (begins_with_schema_id(as_text(from))) {
    if (!how_.registry) {
      return bad_data("the data is binary, and seems to begin with a schema id. Set the rows' option registry");
    }
    MOLDAU_TRY_ASSIGN(const std::string json, how_.registry(from));
    MOLDAU_TRY_ASSIGN(value parsed, detector_.read_json(json));
    return connect::typed_value{.value = std::move(parsed)};
  }
  const bool is_json_key = how_.part == row_part::json_key;
  MOLDAU_TRY_ASSIGN(records::decoded got, is_json_key ? detector_.detect_json(as_text(from)) : detector_.detect(from));
  if (!got.note.empty() && how_.part != row_part::text_key) return bad_data(std::move(got.note));
  // Arrays and binary keys have no columns, so a text key keeps their bytes.
  const bool is_array = got.form == records::form::json && got.content.value.kind() == value_kind::array;
  if (got.form == records::form::bytes || (is_array && !is_json_key))
    return connect::typed_value{.value = as_text(from)};
  return std::move(got.content);
}

result<value> row_decoder::read_row(bytes_view from) {
  MOLDAU_TRY_ASSIGN(const connect::typed_value content, read_content(from));
  MOLDAU_TRY_ASSIGN(const values::row_change change, values::read_readable_row(content));
  if (change.operation == values::row_operation::remove) return value();
  if (change.operation == values::row_operation::truncate) {
    if (!how_.is_of_table) return fail(holds_no_record, "it says that its table was truncated, and has no row");
    return bad_data("the record says that its table was truncated, and " + std::string(truncation_advice));
  }
  const value& row = change.row.value;
  if (row.kind() != value_kind::map) {
    return bad_data("the value has no columns, so it isn't a row. For a CSV file, set format=csv in its source");
  }
  return without_placeholders(row);
}

result<value> row_decoder::read_key(bytes_view from) {
  MOLDAU_TRY_ASSIGN(const connect::typed_value content, read_content(from));
  const value key = open_key(values::to_readable(content.schema, content.value));
  return how_.part == row_part::text_key ? to_text_key(key) : key;
}

}  // namespace moldau::streams
