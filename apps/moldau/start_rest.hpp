#pragma once

#include <memory>
#include <string>

#include "start_registry.hpp"

namespace moldau::app {

/// A node's listener for producing over HTTP, if `moldau.rest.listener` asks for one. Lives on core 0.
class rest_port {
 public:
  rest_port();
  ~rest_port();

  /// Checks the properties and reads their files, before the node starts. Errors: `invalid_config`.
  [[nodiscard]] result<void> configure(rt::world& world, const config::broker_config& config);
  /// Once the node serves clients and `registry` has started. Errors: the port can't be opened.
  [[nodiscard]] result<void> start(broker::node& node, registry_port& registry);
  /// Before the registry and the node stop.
  [[nodiscard]] rt::task<void> stop();
  /// "http://host:port"; empty if it isn't served.
  [[nodiscard]] std::string address() const;

 private:
  struct state;
  /// Null if the listener isn't set.
  std::unique_ptr<state> state_;
};

}  // namespace moldau::app
