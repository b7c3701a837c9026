#include "core/values/change_event.hpp"

#include <string>

#include "core/values/field_path.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::values {

using connect::value;
using connect::value_kind;

namespace {

result<row_operation> operation_of(std::string_view letter) {
  if (letter == "r") return row_operation::snapshot;
  if (letter == "c") return row_operation::insert;
  if (letter == "u") return row_operation::update;
  if (letter == "d") return row_operation::remove;
  if (letter == "t") return row_operation::truncate;
  return connect::bad_data("the change event's operation '" + std::string(letter.substr(0, 20)) +
                           "' isn't one of r, c, u, d and t");
}

}  // namespace

bool is_change_event(const value& one) {
  if (one["op"].kind() != value_kind::string || one["source"]["connector"].kind() != value_kind::string) return false;
  return one.find("after") != nullptr || one.find("before") != nullptr || one["op"].text() == "t";
}

result<row_change> read_row(const connect::typed_value& from) {
  const value& event = from.value;
  if (!is_change_event(event)) {
    const value& marker = event["__deleted"];
    const bool is_removed = event.is_null() || marker.boolean() || marker.text() == "true";
    return row_change{is_removed ? row_operation::remove : row_operation::none, from};
  }
  MOLDAU_TRY_ASSIGN(const row_operation operation, operation_of(event["op"].text()));
  const std::string_view name = operation == row_operation::remove ? "before" : "after";
  const value& row = event[name];
  if (row.is_null() && operation != row_operation::remove && operation != row_operation::truncate) {
    return connect::bad_data(
        "the change event has no row in its field 'after'. For MongoDB, set the source's "
        "capture.mode=change_streams_update_full");
  }
  if (event["source"]["connector"].text() != "mongodb" || (!row.is_null() && row.kind() != value_kind::string)) {
    return row_change{operation, {find_field_type(from.schema, name), row}};
  }
  if (row.is_null()) return row_change{operation};
  MOLDAU_TRY_ASSIGN(value document, parse_json(row.text(), json_fractions::decimal));
  return row_change{operation, {{}, std::move(document)}};
}

}  // namespace moldau::values
