#pragma once

#include <cstddef>

#include "server/broker/request.hpp"

namespace moldau::broker {

/// The four bytes of `throttle_time_ms` in an encoded response to `asked`. Null if the response has no such field, or
/// has it behind fields of varying size, as Produce and ApiVersions do.
[[nodiscard]] std::byte* find_throttle_field(const request& asked, response& encoded);

}  // namespace moldau::broker
