#pragma once

#include "moldau/connect/sink_declaration.hpp"
#include "moldau/connect/value.hpp"

namespace moldau::connect {

/// Converts the keys or the values of a sink to a style. For one thread at a time.
class value_styler {
 public:
  /// With `fixes_scales`, a decimal whose schema has no scale gets one. A value with more digits keeps them, so that
  /// the sink refuses it.
  explicit value_styler(value_style style, bool fixes_scales = false) : style_(style), fixes_scales_(fixes_scales) {}

  /// Whether the style differs from the schema in a field.
  [[nodiscard]] bool changes(const schema& type);
  void apply(schema& type, value& content);

 private:
  [[nodiscard]] schema styled_schema(const schema& type) const;
  [[nodiscard]] schema styled_leaf(const schema& type) const;

  value_style style_;
  bool fixes_scales_;
  /// The last schema, and its counterpart. They are one object if no field changes.
  schema given_;
  schema styled_;
};

}  // namespace moldau::connect
