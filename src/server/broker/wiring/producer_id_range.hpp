#pragma once

#include <cstdint>

#include "core/rt/task.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"

namespace moldau::metadata {
class image;
}

/// After a failover or a restore, a producer may go on at the copy with the id that the source gave it. If a new
/// producer had the same id, the records of one would be dropped as duplicates of the other's. So a cluster with
/// copied topics takes its ids from a random range, far above those that any cluster begins with.
namespace moldau::broker {

class control_plane;

/// The lowest id of the next block: 0, unless the cluster has yet to move to a range of its own.
[[nodiscard]] producer_id choose_producer_id_floor(const metadata::image& image, std::uint64_t random_bits);

/// `producer_ids::next`, without the rest of a block from before the first copied topic. Call it on core 0.
[[nodiscard]] rt::task<result<producer_id>> take_producer_id(control_plane& owner);

}  // namespace moldau::broker
