#pragma once

#include <cstdint>

#include "column_type.hpp"
#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"

namespace moldau::connectors::clickhouse {

/// 1900-01-01 and 2299-12-31: the range of Date32 and DateTime64 in every supported version.
inline constexpr std::int64_t first_day = -25'567;
inline constexpr std::int64_t last_day = 120'529;

/// The number that a Date, Date32, DateTime, DateTime64, Time or Time64 column stores for `from`.
/// Errors: `bad_data` with the reason, if digits would be lost or the value is out of the type's range.
[[nodiscard]] result<std::int64_t> ticks_of(const column_type& type, const connect::value& from);

}  // namespace moldau::connectors::clickhouse
