#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/connect/config.hpp"
#include "moldau/connect/schema.hpp"

/// The bytes of an Avro decimal mean another number under another scale, so a field can't change its scale compatibly.
/// It can become a union, though: the first decimal stays, and each later one is a `fixed` type of its own. Connect
/// reads such a union as one decimal that holds the numbers of all branches.
namespace moldau::schema::avro {

/// The namespace of those `fixed` types.
inline constexpr std::string_view added_decimal_prefix = "moldau.decimals.";
/// A parameter of the decimal that is read from such a union: the sizes of its branches, as in "4:2,8:3".
inline constexpr std::string_view read_sizes_parameter = "moldau.avro.read.sizes";
/// The same for a decimal whose Avro schema shall be such a union.
inline constexpr std::string_view written_sizes_parameter = "moldau.avro.written.sizes";

struct decimal_size {
  std::int32_t precision = 0;
  std::int32_t scale = 0;

  [[nodiscard]] std::string text() const { return std::to_string(precision) + ":" + std::to_string(scale); }
  [[nodiscard]] bool is_valid() const { return precision > 0 && precision <= 1000 && scale >= 0 && scale <= precision; }
  [[nodiscard]] connect::schema to_schema() const {
    return connect::schema::decimal(scale).parameter("connect.decimal.precision", std::to_string(precision));
  }
  /// The smallest size that holds the numbers of both.
  [[nodiscard]] decimal_size joined(const decimal_size& other) const {
    const std::int32_t larger_scale = std::max(scale, other.scale);
    return {std::max(precision - scale, other.precision - other.scale) + larger_scale, larger_scale};
  }

  friend bool operator==(const decimal_size&, const decimal_size&) = default;
};

/// Empty if one of them is invalid.
[[nodiscard]] inline std::vector<decimal_size> parse_decimal_sizes(std::string_view text) {
  std::vector<decimal_size> out;
  for (const std::string& one : connect::detail::split(text)) {
    const std::size_t colon = one.find(':');
    out.push_back({connect::detail::parse<std::int32_t>(one.substr(0, colon)).value_or(0),
                   connect::detail::parse<std::int32_t>(one.substr(colon + 1)).value_or(0)});
    if (!out.back().is_valid()) return {};
  }
  return out;
}

}  // namespace moldau::schema::avro
