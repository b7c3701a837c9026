#pragma once

#include <functional>
#include <string_view>

#include "core/base/metrics.hpp"
#include "core/rt/world.hpp"

namespace moldau::http {

/// A server's `on_response` that keeps `<prefix>_requests_total`, by the class of the status, and
/// `<prefix>_request_seconds`. `in` outlives it.
[[nodiscard]] std::function<void(int status, rt::duration took)> count_responses(base::metrics& in,
                                                                                 std::string_view prefix);

}  // namespace moldau::http
