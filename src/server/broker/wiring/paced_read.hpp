#pragma once

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/log.hpp"

namespace moldau::replica {
class partition;
}

namespace moldau::broker {

class shard;

/// Waits until a consumer may read these records from the disk, or they are in memory. The wait ends a few seconds
/// after `requested` at the latest, so that no client times out and leaves its read in the queue.
/// Errors: `not_leader_or_follower` if the partition or the node stops. The caller holds a use of the partition.
[[nodiscard]] rt::task<result<void>> await_read_turn(shard& at, replica::partition& partition,
                                                     storage::read_options wanted, rt::time_point requested);

}  // namespace moldau::broker
