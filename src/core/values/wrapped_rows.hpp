#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/values/change_event.hpp"
#include "moldau/connect/connector.hpp"

/// Sinks take rows out of change events, and out of text or bytes that hold a JSON object.
namespace moldau::values {

/// The connector's settings that ask for rows, whichever converter its worker names.
inline constexpr std::string_view rows_settings =
    "value.converter=moldau.connect.AutoConverter and value.converter.rows=true";

/// Whether the value is a change event of either MongoDB source. Call `open_document` first.
[[nodiscard]] bool is_document_event(const connect::value& one);

/// As `read_row`, and also for the events of MongoDB's own source. A document is still Extended JSON.
[[nodiscard]] result<row_change> read_event_row(const connect::typed_value& event);

/// Gives a parsed document the values that its plain JSON would have. A row with a schema stays.
[[nodiscard]] result<connect::typed_value> to_plain_document(const connect::typed_value& row);

/// Whether a sink may take rows out without being asked to. A transform of values may be meant for the whole event.
[[nodiscard]] inline bool allows_implicit_rows(const connect::settings& sink) {
  if (sink.has("value.converter.rows") && !sink.flag("value.converter.rows")) return false;
  return std::ranges::all_of(sink.list("transforms"), [&](const std::string& name) {
    const std::string_view type = connect::detail::trim(sink.text("transforms." + name + ".type"));
    return type.ends_with("RegexRouter") || type.ends_with("TimestampRouter") || type.ends_with("$Key");
  });
}

/// Whether MongoDB's source has inferred the schema from one document, so the next may have other decimal scales.
[[nodiscard]] inline bool has_inferred_scales(const connect::schema& row) {
  return row && (row.name() == "default" || row.name() == "fullDocument") && row.index_of("_id");
}

/// The scale for such a decimal in a column of 38 digits.
inline constexpr std::int32_t inferred_decimal_scale = 18;

}  // namespace moldau::values
