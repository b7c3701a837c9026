#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/transport.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "server/broker/wiring/connection_factory.hpp"
#include "server/broker/wiring/metadata_service.hpp"

namespace moldau::broker {

/// Notices that another broker's process has ended, long before its session runs out.
///
/// Every controller keeps an idle connection to each broker. When that ends and the same address refuses new ones, the
/// active controller fences the broker, unless a heartbeat has come since. Standby controllers watch too, because only
/// an address that has worked proves anything. In every other case (an address that never worked, a cut network, a
/// name that doesn't resolve) the broker's session decides, as in Kafka. Lives on core 0.
class broker_watch {
 public:
  /// `self` needs no watch.
  broker_watch(rt::world& world, metadata_service& metadata, broker_id self,
               std::shared_ptr<const connection_factory> factory)
      : world_(world), metadata_(metadata), self_(self), factory_(std::move(factory)) {}

  /// Begins to watch brokers that have come since the last call. Call when the metadata or the active controller has
  /// changed.
  void look();
  /// Returns when nothing of this runs.
  rt::task<void> stop();

 private:
  using connection_ptr = std::unique_ptr<rt::connection>;
  struct watched {
    std::int64_t epoch = -1;
    /// The listener that `connect` has reached.
    std::string listener;
    /// Null while there is none.
    connection_ptr connection;
  };

  [[nodiscard]] bool is_due(broker_id id, std::int64_t epoch) const;
  rt::task<void> watch(broker_id id, std::int64_t epoch);
  /// To any of the broker's listeners; null if none accepts.
  rt::task<connection_ptr> connect(broker_id id, std::int64_t epoch);
  /// Until the connection ends.
  rt::task<void> hold(broker_id id, connection_ptr connection);
  /// Connects again to an address that has worked, and fences the broker if that refuses. Null if it doesn't accept.
  rt::task<connection_ptr> reconnect(broker_id id, std::int64_t epoch, rt::endpoint address);
  /// Ends early when this controller becomes active, or stops.
  rt::task<void> pause(rt::duration time);

  rt::world& world_;
  metadata_service& metadata_;
  broker_id self_;
  std::shared_ptr<const connection_factory> factory_;
  std::map<broker_id, watched> watched_;
  rt::event wake_;
  rt::gate running_;
  bool was_active_ = false;
  bool stopping_ = false;
};

}  // namespace moldau::broker
