#pragma once

#include <span>
#include <string_view>

#include "core/rt/task.hpp"
#include "server/broker/transactions/partition_guard.hpp"

namespace moldau::broker {

class shard;

struct marker_write {
  transaction_marker marker;
  std::string_view topic;
  partition_id partition;
  errc outcome = errc::none;
};

/// Appends markers to the partitions that this broker leads, on their cores, and waits until they are committed. Sets
/// each `outcome` as a produce with acks=all would, or to `transaction_coordinator_fenced`.
[[nodiscard]] rt::task<void> write_markers(shard& at, std::span<marker_write> writes);

}  // namespace moldau::broker
