#pragma once

#include <cstdint>

#include "moldau/connect/value.hpp"

namespace moldau::connect {

/// A target that doesn't store a record's schema needs dates, times and decimals in a form that explains itself.
enum class value_style : std::uint8_t {
  /// The sink knows all logical types, or stores the schema.
  unchanged,
  /// No schema, with ISO 8601 text and plain numbers.
  json,
  /// ISO 8601 text.
  sqlite,
  /// The format's own dates and timestamps, and ISO 8601 text for other times.
  parquet,
  bson,
};

/// Converts the keys or the values of a sink to a style. For one thread at a time.
class value_styler {
 public:
  explicit value_styler(value_style style = value_style::unchanged) : style_(style) {}

  /// Whether the style differs from the schema in a field.
  [[nodiscard]] bool changes(const schema& type);
  void apply(schema& type, value& content);

 private:
  [[nodiscard]] schema styled_schema(const schema& type) const;
  [[nodiscard]] schema styled_leaf(const schema& type) const;

  value_style style_;
  /// The last schema, and its counterpart. They are one object if no field changes.
  schema given_;
  schema styled_;
};

}  // namespace moldau::connect
