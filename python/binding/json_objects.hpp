#pragma once

#include <string>
#include <string_view>

#include "python/binding/object.hpp"

/// Between JSON and Python's objects. Unlike Python's `json`, it writes a `Decimal` as a number, and refuses the values
/// that would come back changed: NaN, and keys that aren't text.
namespace moldau::python {

/// `json` must be valid. A number with a fraction or an exponent becomes a `Decimal`, or with `uses_floats` a `float`.
[[nodiscard]] object read_json(std::string_view json, bool uses_floats);

/// `convert` is called with an object of any other type, and returns a replacement or raises.
void write_json(const object& value, const object& convert, std::string& to, int depth = 0);

}  // namespace moldau::python
