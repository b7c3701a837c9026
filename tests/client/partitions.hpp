#pragma once

#include "moldau/core/ids.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::client {

/// Partitions of the topic that most tests create.
inline const topic_partition first{"t", partition_id(0)};
inline const topic_partition second{"t", partition_id(1)};

}  // namespace moldau::client
