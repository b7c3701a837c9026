#pragma once

#include "core/rt/task.hpp"
#include "server/broker/api_table.hpp"
#include "server/broker/request.hpp"

namespace moldau::broker {

class shard;

/// The way of every request: checks listener, version and access as its API's descriptor says, and then forwards the
/// request or runs the handler. An API or version that isn't served closes the connection, as Kafka's broker does; only
/// ApiVersions answers an unknown version (KIP-511).
///
/// `is_counted` is false for a request that this node has counted in its metrics already.
[[nodiscard]] rt::task<answer> dispatch(shard& at, request& what, bool is_counted = true);

}  // namespace moldau::broker
