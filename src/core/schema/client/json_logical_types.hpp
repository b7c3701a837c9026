#pragma once

#include "moldau/connect/value.hpp"

namespace moldau::schema {

/// As `values::to_readable`, for JSON with its parsed JSON Schema. Connect's converters name a logical type in `title`.
[[nodiscard]] connect::value to_readable_json(const connect::value& described, const connect::value& json);

}  // namespace moldau::schema
