#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "core/values/common_settings.hpp"
#include "moldau/connect/record.hpp"

namespace moldau::connectors {

/// The kinds of records whose key identifies a row, so that a later record replaces or deletes that row.
enum class keyed_row : std::uint8_t { none, captured, document, view, polled };

/// Other records may have keys too, such as a customer's id on each of many events.
[[nodiscard]] inline keyed_row classify_keyed_row(const connect::record& one) {
  const connect::schema& key = one.key.type();
  const connect::schema& row = one.value.type();
  if (!key) {
    const bool is_id =
        one.key.map_size() == 1 ? one.key.map_key(0).text() == "_id" : one.key.text().starts_with(R"({"_id")");
    return is_id ? keyed_row::document : keyed_row::none;
  }
  if (std::ranges::contains(one.headers, "moldau.view", &connect::header::name)) return keyed_row::view;
  if (!key.name().ends_with("Key") || key.name() == "moldau.Key") {
    // ExtractNewDocumentState leaves the key without a name.
    return key.field_count() == 1 && key.field_name(0) == "_id" ? keyed_row::document : keyed_row::none;
  }
  const std::string_view table = key.name().substr(0, key.name().size() - 3);
  if (!table.ends_with('.')) return row && row.name() == table ? keyed_row::polled : keyed_row::none;
  // A sink that gets whole events keeps a log of them.
  return row && row.name().ends_with(".Envelope") ? keyed_row::none : keyed_row::captured;
}

/// Whether a sink without modes of its own upserts and deletes such rows.
[[nodiscard]] inline bool applies_changes(const connect::settings& sink) {
  return values::common::is_on(sink, values::common::apply_changes) &&
         values::common::is_on(sink, "value.converter.rows");
}

}  // namespace moldau::connectors
