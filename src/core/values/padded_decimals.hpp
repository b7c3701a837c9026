#pragma once

#include <cstdint>
#include <string>

#include "moldau/connect/decimal.hpp"
#include "moldau/connect/value.hpp"

namespace moldau::values {

/// The SQL source, like Java's, gives this scale to a numeric that declares none, such as a sum. The trailing zeros of
/// such a decimal are padding.
inline constexpr std::int32_t padded_decimal_scale = 127;

/// Returns the same number without padding. Any other value stays as it is.
[[nodiscard]] inline connect::value remove_decimal_padding(const connect::value& from) {
  if (from.kind() != connect::value_kind::decimal || from.scale() != padded_decimal_scale) return from;
  // Printing a decimal takes time in the square of its length.
  if (from.bytes().size() > 1024) return from;
  std::string text = connect::decimal_text(from);
  text.erase(text.find_last_not_of('0') + 1);
  if (text.ends_with('.')) text.pop_back();
  return connect::parse_decimal(text).value_or(from);
}

}  // namespace moldau::values
