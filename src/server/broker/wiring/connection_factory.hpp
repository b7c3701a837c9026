#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "core/peer/connection.hpp"
#include "core/rt/task.hpp"
#include "core/rt/transport.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"

namespace moldau::config {
class broker_config;
}

namespace moldau::broker {

class node_security;

/// The role in which another node is called. It decides the listener, and so the security protocol.
enum class node_role : std::uint8_t { broker, controller };

/// Opens every connection from this node to another: replication, the quorum, requests to the controller, and the
/// watch on brokers. Shared by all cores; each call uses the caller's world.
class connection_factory {
 public:
  /// `security` must live whenever `open` is called. Without it, all connections are plain.
  explicit connection_factory(const config::broker_config& config, const node_security* security = nullptr);

  /// `inter.broker.listener.name`, or the first of `controller.listener.names`.
  [[nodiscard]] const std::string& listener_of(node_role role) const {
    return role == node_role::broker ? broker_listener_ : controller_listener_;
  }

  /// A connection that is ready for requests. Errors: as `peer::connection::open`.
  [[nodiscard]] rt::task<result<std::shared_ptr<peer::connection>>> open(rt::world& world, node_role role,
                                                                         rt::endpoint to,
                                                                         peer::connection_options options) const;
  /// A connection to any listener of a broker that carries no requests: `broker_watch` waits for its end.
  /// Errors: as `rt::transport::connect`.
  [[nodiscard]] rt::task<result<std::unique_ptr<rt::connection>>> open_idle(rt::world& world, std::string_view listener,
                                                                            rt::endpoint to,
                                                                            std::int64_t timeout_ms) const;

 private:
  const node_security* security_;
  std::string broker_listener_;
  std::string controller_listener_;
};

}  // namespace moldau::broker
