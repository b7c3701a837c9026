#pragma once

#include <memory>
#include <string>

#include "core/config/broker_config.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"

namespace moldau::broker {
class node;
}

namespace moldau::registry {
class service;
}

namespace moldau::app {

/// A node's schema registry, if `moldau.schema.registry.listener` asks for one, and the broker's lookups of
/// schema ids in any case. Lives on core 0.
class registry_port {
 public:
  registry_port();
  ~registry_port();

  /// Checks the properties and reads their files, before the node starts. Errors: `invalid_config`.
  [[nodiscard]] result<void> configure(rt::world& world, const config::broker_config& config);
  /// Once the node serves clients. Errors: the port can't be opened.
  [[nodiscard]] result<void> start(broker::node& node, const config::broker_config& config);
  /// Before the node stops.
  [[nodiscard]] rt::task<void> stop();
  /// "http://host:port"; empty if it isn't served.
  [[nodiscard]] std::string address() const;
  /// Null if it isn't served, or only client certificates guard it: HTTP producers would get past those.
  [[nodiscard]] registry::service* service_for_producers() const;

 private:
  struct state;
  /// Null before `configure`.
  std::unique_ptr<state> state_;
};

}  // namespace moldau::app
