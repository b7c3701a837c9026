#pragma once

#include <optional>
#include <span>

#include "core/rt/task.hpp"
#include "core/wire/share_backlog.hpp"
#include "server/coord/share/share_state.hpp"

/// Asks the leaders of partitions for share groups' unfinished records. The stored state alone doesn't tell which
/// offsets are transaction markers, have been deleted, or are locked.
namespace moldau::broker {

class broker_link;
class shard;

struct share_backlog_query {
  /// The group must have a start offset in the partition.
  coord::share_key key;
  /// Empty if the leader is away, can't load the state, or is Apache Kafka.
  std::optional<wire::share_backlog> found = {};
  bool has_leader_responded = false;
};

/// Asks all leaders at the same time, once. `link` must not carry the requests to share coordinators: a leader waits
/// for those.
[[nodiscard]] rt::task<void> find_share_backlogs(shard& at, broker_link& link, std::span<share_backlog_query> queries,
                                                 bool lists_held);

/// The same for partitions that this broker leads.
[[nodiscard]] rt::task<void> measure_share_backlogs(shard& at, std::span<share_backlog_query* const> queries,
                                                    bool lists_held);

}  // namespace moldau::broker
