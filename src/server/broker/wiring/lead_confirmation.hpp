#pragma once

#include <map>
#include <string_view>
#include <vector>

#include "core/rt/callback_list.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "server/broker/wiring/broker_link.hpp"
#include "server/storage/async_mutex.hpp"

namespace moldau::replica {
class partition;
}

namespace moldau::broker {

class shard;

/// Proves that a coordinator has no successor, before a read that could otherwise return old state.
///
/// A write needs no such proof, because the followers confirm it. For a read, this asks the replicas that could have
/// been elected for their metadata: a successor knows of its own election. If one of them doesn't respond, the proof
/// has to come from the controllers, which takes about a second. Concurrent reads share their requests.
///
/// Lives on one core, for one topic.
class lead_confirmation {
 public:
  /// `topic` is a constant.
  lead_confirmation(shard& at, std::string_view topic);

  /// Whether no other broker had taken the partition over at the time `since`. False also if nobody can tell.
  [[nodiscard]] rt::task<bool> confirm(partition_id partition, rt::time_point since);

 private:
  struct known_lead {
    broker_id leader = no_broker;
    leader_epoch epoch = no_leader_epoch;
  };
  /// One broker's last response.
  struct peer_view {
    explicit peer_view(rt::world& world) : asking(world) {}
    storage::async_mutex asking;
    rt::time_point asked_at = rt::time_point::min();
    /// Empty if the request has failed.
    std::map<partition_id, known_lead> leads;
  };

  [[nodiscard]] std::vector<broker_id> possible_successors(const replica::partition& of) const;
  /// Asks the broker, unless it was asked after `since`.
  rt::task<void> refresh(broker_id broker, rt::time_point since);

  shard& shard_;
  std::string_view topic_;
  broker_link link_;
  std::map<broker_id, peer_view> peers_;
  rt::callback on_stop_;
};

}  // namespace moldau::broker
