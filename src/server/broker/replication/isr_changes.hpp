#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "core/wire/protocol/alter_partition_request.hpp"
#include "core/wire/protocol/alter_partition_response.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/topic_partition.hpp"
#include "server/broker/wiring/controller_channel.hpp"
#include "server/replica/leadership.hpp"

namespace moldau::broker {

/// Carries what this broker's leaders propose about their in-sync replicas to the controller (AlterPartition): one
/// request at a time, with all that has gathered. Lives on core 0.
class isr_changes {
 public:
  struct surroundings {
    broker_id self = no_broker;
    std::function<std::int64_t()> broker_epoch;
    std::function<rt::task<result<controller_answer<wire::protocol::alter_partition_response>>>(
        const wire::protocol::alter_partition_request&)>
        ask;
    /// Brings the answer to the partition, on whichever core it lives.
    std::function<void(topic_id_partition, replica::isr_answer)> tell;
  };

  isr_changes(rt::world& world, surroundings around);
  isr_changes(const isr_changes&) = delete;
  isr_changes& operator=(const isr_changes&) = delete;

  void propose(replica::isr_proposal what);
  /// Nothing is sent any more; returns when the request under way has ended.
  rt::task<void> stop();

 private:
  using proposals = std::map<topic_id_partition, replica::isr_proposal>;

  rt::task<void> send_all();
  /// Whether the request got through.
  rt::task<bool> send(const proposals& what);

  rt::world& world_;
  surroundings around_;
  proposals waiting_;
  bool sending_ = false;
  bool stopping_ = false;
  rt::gate running_;
};

}  // namespace moldau::broker
