#pragma once

#include "core/schema/avro_types.hpp"
#include "moldau/core/result.hpp"

namespace moldau::schema {

/// Avro's resolution ignores logical types, so it would take microseconds for milliseconds. A plain number agrees with
/// any unit. Errors: `errc::malformed` with the first field that has different units in the two schemas.
[[nodiscard]] result<void> check_time_units(const avro::type& reader, const avro::type& writer);

}  // namespace moldau::schema
