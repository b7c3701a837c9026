#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "core/values/json_cursor.hpp"

/// Works on JSON where it lies, without building values and without Python.
namespace moldau::python {

using values::json_cursor;

/// Functions that recurse over a document stop here.
inline constexpr int json_nesting_max = 200;

[[nodiscard]] bool is_json(std::string_view text);

/// The text of a member of a valid object; the last of equal names wins. Nothing if there is none, or if a name has
/// escapes.
[[nodiscard]] std::optional<std::string_view> find_member(std::string_view json, std::string_view name);

/// The content of a valid value, if that is a string without escapes.
[[nodiscard]] std::optional<std::string_view> plain_string(std::string_view json);

/// Appends the shortest text that reads back as this finite float.
void append_float(std::string& to, double number);

/// An exact number with up to 18 digits on each side of the point. The sum of two always fits.
struct small_decimal {
  __extension__ using wide = __int128;
  wide unscaled = 0;
  int scale = 0;

  /// Nothing for any other valid value, also for a number with an exponent.
  [[nodiscard]] static std::optional<small_decimal> parse(std::string_view json);
  /// `new_scale` is at least `scale`.
  [[nodiscard]] wide unscaled_at(int new_scale) const;
  [[nodiscard]] small_decimal plus(const small_decimal& other) const;
  /// Below 0, 0 or above 0.
  [[nodiscard]] int compare(const small_decimal& other) const;
  [[nodiscard]] std::string to_json() const;
};

}  // namespace moldau::python
