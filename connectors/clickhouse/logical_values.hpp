#pragma once

#include "column_type.hpp"
#include "moldau/connect/value.hpp"

namespace moldau::connectors::clickhouse {

/// Gives the dates, times and decimals in `from` a form that `append_value` can write without their schema, also inside
/// arrays, maps and tuples. With `keeps_types`, text and JSON get times in ISO 8601 instead of a count of units.
/// `from_type` may be none.
[[nodiscard]] connect::value to_column_value(const column_type& type, const connect::schema& from_type,
                                             const connect::value& from, bool keeps_types);

/// False if `to_column_value` leaves every value of this schema as it is.
[[nodiscard]] bool may_need_conversion(const connect::schema& from_type);

}  // namespace moldau::connectors::clickhouse
