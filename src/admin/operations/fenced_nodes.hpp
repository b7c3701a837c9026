#pragma once

#include <string>

#include "moldau/client/admin.hpp"

namespace moldau::operations {

/// `describe_fenced_broker`, with the steps that a voter needs too. `quorum` is null if it is unknown.
[[nodiscard]] std::string describe_fenced_node(broker_id broker, const client::described_quorum* quorum);

}  // namespace moldau::operations
