#pragma once

#include "moldau/connect/sink_declaration.hpp"
#include "moldau/connect/value.hpp"

namespace moldau::connect {

/// Converts the keys or the values of a sink to a style. For one thread at a time.
class value_styler {
 public:
  explicit value_styler(value_style style) : style_(style) {}
  /// For a sink with `moldau.typed.values`. If it needs a decimal's scale, a decimal whose schema has none gets one. A
  /// value with more digits keeps them, so that the sink refuses it.
  explicit value_styler(const sink_declaration& typed_sink)
      : style_(typed_sink.style),
        fixes_scales_(typed_sink.needs_decimal_scale),
        has_bson_dates_(typed_sink.style == value_style::bson) {}

  /// Whether the style differs from the schema in a field.
  [[nodiscard]] bool changes(const schema& type);
  void apply(schema& type, value& content);
  /// Whether a timestamp has lost digits, because BSON's dates have only milliseconds.
  [[nodiscard]] bool has_cut_times() const { return has_cut_times_; }

 private:
  [[nodiscard]] schema styled_schema(const schema& type);
  [[nodiscard]] schema styled_leaf(const schema& type) const;
  [[nodiscard]] value styled_value(const schema& given, const schema& styled, const value& one);
  [[nodiscard]] value to_bson_date(const schema& given, const value& one);

  value_style style_;
  bool fixes_scales_ = false;
  bool has_bson_dates_ = false;
  bool has_cut_times_ = false;
  /// The last schema, and its counterpart. They are one object if no field changes.
  schema given_;
  schema styled_;
};

}  // namespace moldau::connect
