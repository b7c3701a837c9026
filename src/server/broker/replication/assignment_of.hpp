#pragma once

#include "moldau/core/ids.hpp"
#include "server/metadata/image.hpp"
#include "server/replica/leadership.hpp"

namespace moldau::broker {

/// A partition of the image, as its replicas get it.
[[nodiscard]] inline replica::assignment assignment_of(const metadata::image& image, const topic_id& topic,
                                                       const metadata::partition& partition) {
  return {.leader = partition.leader,
          .epoch = partition.leader_epoch,
          .partition_epoch = partition.partition_epoch,
          .replicas = partition.replicas,
          .in_sync = partition.isr,
          .eligible = partition.eligible_leader_replicas,
          .unclean_epoch = partition.unclean_epoch,
          .adding = partition.adding_replicas,
          .is_handing_over = partition.is_handing_over,
          .has_early_records = partition.early_records != metadata::early_records::none,
          .remote = image.find_remote_log({topic, partition.id})};
}

}  // namespace moldau::broker
