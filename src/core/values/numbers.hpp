#pragma once

#include <string_view>

#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"

namespace moldau::values {

/// Converts a number, a boolean or a date's count to one of int8 to float64 as Java does: a fraction is cut off for an
/// integer, and digits are rounded for a float.
/// Errors: `bad_data` for a number outside of the type's range, which Java would wrap, clamp or make infinite.
[[nodiscard]] result<connect::value> convert_number(const connect::value& number, connect::schema_type to);

/// `Long.parseLong`, `Double.parseDouble` and their like. Errors: `bad_data`.
[[nodiscard]] result<connect::value> parse_number(std::string_view text, connect::schema_type to);

/// Whether the number's whole part is 0, or it is NaN.
[[nodiscard]] bool is_below_one(const connect::value& number);

/// Whether a decimal has digits other than 0 after its point.
[[nodiscard]] bool has_fraction(const connect::value& decimal);

}  // namespace moldau::values
