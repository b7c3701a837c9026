#pragma once

// The cores get an image before the replicas get their roles. A request that follows at once waits here, instead of
// being refused. No wait outlasts the moment at which its replica's disk counts as stalled.
//
// Call these from any core, if `node_services::has_pending_roles`.

#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::broker {

class shard;

/// Waits for those of the partitions that this broker is about to lead.
rt::task<void> await_leads(shard& at, std::vector<topic_id_partition> keys);
/// Waits until this broker's replicas of the topics have their logs and roles.
rt::task<void> await_replicas(shard& at, std::vector<std::string> topics);

}  // namespace moldau::broker
