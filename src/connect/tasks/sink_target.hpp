#pragma once

#include <cstdint>
#include <string_view>

#include "connect/tasks/sink_values.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::connect {

enum class target_kind : std::uint8_t { other, json, sql, parquet, clickhouse, iceberg, search, mongodb };

/// The needs of a stock sink with its settings, as far as `sink_rows` depends on them.
struct sink_target {
  target_kind kind = target_kind::other;
  value_style style = value_style::unchanged;
  /// For a value that is one text, or bytes.
  bool refuses_text = false;
  bool refuses_bytes = false;
  /// The sink treats a JSON object in such a value as the row already.
  bool reads_text = false;
  bool reads_bytes = false;
  bool refuses_key_fields = false;
  /// The sink applies the events of relational databases itself, or those of MongoDB.
  bool applies_events = false;
  bool applies_document_events = false;
  /// The user has made the table, and the sink tells by its columns whether it is one of rows or of events.
  bool has_fixed_table = false;
  bool skips_tombstones = false;
  /// The user has chosen an action for them, such as an HTTP DELETE.
  bool handles_tombstones = false;
  bool writes_base64_decimals = false;

  [[nodiscard]] static sink_target of(std::string_view class_name, const settings& with);
};

}  // namespace moldau::connect
