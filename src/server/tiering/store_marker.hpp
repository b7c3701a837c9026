#pragma once

#include "server/tiering/core_context.hpp"

/// The object `CLUSTER/marker` tells the cluster's store from an empty mount point or another bucket.
namespace moldau::tiering {

/// Errors: the store's; `io_error` if the marker is missing.
[[nodiscard]] rt::task<result<void>> check_store_marker(core_context& core);

/// The same, but writes a missing marker as long as the metadata lists no segment.
[[nodiscard]] rt::task<result<void>> ensure_store_marker(core_context& core);

}  // namespace moldau::tiering
