#pragma once

#include "core/config/broker_config.hpp"
#include "core/rt/task.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/request.hpp"

namespace moldau::broker {

class shard;

/// Whether one of the limits on connections is 0.
[[nodiscard]] bool has_zero_connection_limit(const config::broker_config& config, const peer_info& caller);

/// Refuses limits that admit no connection of the caller or of a broker, if the present ones do. It looks up host
/// names, so authorize the caller first. The arguments must outlive the task. Errors: `invalid_request`.
[[nodiscard]] rt::task<result<void>> check_connection_limits(shard& at, const peer_info& caller,
                                                             const config::broker_config& present,
                                                             const config::broker_config& next);

}  // namespace moldau::broker
