#pragma once

#include "moldau/client/share_consumer.hpp"

namespace moldau::client {

/// Errors: `errc::invalid_argument` with every mistake, a line each.
[[nodiscard]] result<void> check(const share_consumer_options& options);

}  // namespace moldau::client
