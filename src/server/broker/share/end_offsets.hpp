#pragma once

#include <map>
#include <set>

#include "core/rt/task.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::broker {

class shard;

/// Asks the partitions' leaders for their high watermarks, once. Leaves out those that don't tell.
[[nodiscard]] rt::task<std::map<topic_id_partition, offset>> find_end_offsets(
    shard& at, const std::set<topic_id_partition>& partitions);

}  // namespace moldau::broker
