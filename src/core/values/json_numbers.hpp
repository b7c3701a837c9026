#pragma once

#include <string_view>

#include "core/values/json.hpp"

namespace moldau::values {

/// Turns JSON's numbers into values without losing a digit. Errors are `bad_data`.
struct json_number_rules {
  json_fractions fractions = json_fractions::float64;
  /// See written_numbers.hpp.
  bool keeps_notation = false;

  /// For `-0`.
  [[nodiscard]] connect::value negative_zero() const;
  /// For a number that is no int64. `nearest` is its nearest double.
  [[nodiscard]] result<connect::value> convert(double nearest, std::string_view text) const;
};

}  // namespace moldau::values
