#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <vector>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"
#include "server/storage/log.hpp"

namespace moldau::replica {
class partition;
}

namespace moldau::broker {

class shard;

struct batch_span {
  offset first;
  /// The batch that holds the offset below this one is the last that is wanted.
  offset wanted_end;
  /// The end of the readable part of the log.
  offset readable_end;
  /// Only the first batch may exceed it.
  std::uint32_t max_bytes = 0;
  /// When the request arrived, which limits the wait for a busy disk.
  rt::time_point requested{};
};

/// Reads whole batches into memory, one in each element, from the first that ends at or above `first`. It may return
/// fewer than are wanted, and returns none only if there are none. Errors: as `storage::log::read`;
/// `would_block` while the records are being downloaded.
[[nodiscard]] rt::task<result<std::vector<shared_bytes>>> read_batches(shard& at, replica::partition& partition,
                                                                       batch_span wanted);

/// The base offsets of those batches that belong to aborted transactions.
[[nodiscard]] rt::task<result<std::set<offset>>> find_aborted(shard& at, replica::partition& partition,
                                                              std::span<const shared_bytes> batches);

}  // namespace moldau::broker
