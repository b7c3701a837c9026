#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/connect/value.hpp"

/// Exact conversions of numbers. Each `text` is a valid number of JSON.
namespace moldau::sql {

using int128 = __int128_t;

/// The text of an integer, a decimal or a finite float; empty for other values.
[[nodiscard]] std::string number_text(const connect::value& number);

/// The number times 10 to the power of `scale`, unless that has a fraction or more than `precision` digits.
[[nodiscard]] std::optional<int128> to_unscaled(std::string_view text, int precision, int scale);

/// The nearest double, unless printing it would give other digits.
[[nodiscard]] std::optional<double> to_exact_double(std::string_view text);

}  // namespace moldau::sql
