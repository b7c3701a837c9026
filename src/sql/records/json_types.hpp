#pragma once

#include <optional>
#include <string_view>

#include "moldau/connect/value.hpp"

/// Plain JSON has no dates, decimals or bytes, so a header may describe its types:
/// `{"day":"date","total":"decimal(38,2)"}`. A list is `[item]`, and a map `[key, value]`. A precision of 0 is unknown.
/// A text's type may end with PostgreSQL's name for it, as in "string:inet".
namespace moldau::records {

/// The name of a type that `parse_json_type` returns, such as "date"; empty for others.
[[nodiscard]] std::string_view find_json_type_name(const connect::schema& type);

/// Every part of the result is optional. None for an unknown type.
[[nodiscard]] connect::schema parse_json_type(const connect::value& described);

/// Converts parsed JSON, whose dates and times are ISO 8601 text. Nothing if the type doesn't hold the value exactly.
[[nodiscard]] std::optional<connect::value> apply_json_type(const connect::schema& type, const connect::value& json);

}  // namespace moldau::records
