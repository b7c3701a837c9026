#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "moldau/connect/value.hpp"

namespace moldau::values {

inline constexpr std::string_view default_placeholder = "__debezium_unavailable_value";

/// `unavailable.value.placeholder`: change data capture sends it for a large value that an update has left alone.
/// Its form depends on the field's type, on `binary.handling.mode` and on the converter.
class value_placeholder {
 public:
  /// An empty text matches no value.
  explicit value_placeholder(std::string_view text = {});

  [[nodiscard]] const std::string& text() const { return text_; }
  /// For an hstore, as a map and as JSON text.
  [[nodiscard]] connect::value as_map() const { return connect::value::map({{text_, text_}}); }
  [[nodiscard]] std::string as_json() const;

  /// Whether the value is the placeholder: as text, bytes, base64 or hex, as the only item of an array, as an array of
  /// its bytes' numbers, as an hstore, or as a geometry's `wkb`.
  [[nodiscard]] bool matches(const connect::value& one) const;

 private:
  [[nodiscard]] bool matches_scalar(const connect::value& one) const;

  std::string text_;
  std::vector<std::string> forms_;
};

}  // namespace moldau::values
