#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/config/broker_config.hpp"
#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/advertised_listener.hpp"

namespace moldau::broker {

class acceptor;
class control_plane;

/// Keeps a node's open listeners in step with its dynamic `listeners`. Lives on core 0.
///
/// It works in a task of its own, because a removed listener's connections may be waiting for the very metadata that
/// removes it. A listener that can't be opened is logged, isn't advertised, and is tried again.
class listener_set {
 public:
  /// Begins with `owner.listeners()`, which `sockets` has bound. `on_change` is called when `all` has changed.
  listener_set(control_plane& owner, acceptor& sockets, std::string host_name, std::function<void()> on_change);

  /// Applies the stored properties, and then starts to accept clients. A removed listener accepts none.
  rt::task<void> start();
  void config_changed();
  rt::task<void> stop();
  rt::task<void> close_connections(const std::string& listener, bool cuts_requests);

  /// Tries the ports of `proposed` without keeping them. Errors: one can't be bound, or an open listener would get
  /// another address or protocol.
  [[nodiscard]] result<void> check(const config::broker_config& proposed) const;
  /// The open listeners, the controller's included.
  [[nodiscard]] const std::vector<advertised_listener>& all() const { return open_; }

 private:
  rt::task<void> follow_config();
  rt::task<void> close_removed();
  rt::task<void> open_added();
  rt::task<result<void>> open(std::shared_ptr<const config::broker_config> config, config::endpoint at);

  control_plane& node_;
  acceptor& acceptor_;
  std::string host_name_;
  std::function<void()> on_change_;
  std::vector<advertised_listener> open_;
  /// The properties' entry for each open listener that isn't the controller's.
  std::vector<config::endpoint> configured_;
  /// By listener, so that a warning isn't repeated at each retry.
  std::map<std::string, std::string> failures_;
  bool is_due_ = false;
  bool is_stopping_ = false;
  rt::event wake_;
  rt::gate running_;
};

}  // namespace moldau::broker
