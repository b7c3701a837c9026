#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "core/base/metrics.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "server/broker/acceptor.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {

class control_plane;

/// Keeps some clients' new connections from shutting others out. Lives on core 0, and advises the acceptor.
///
/// It applies `connection_creation_rate` (KIP-612), and tracks the connections that haven't finished their TLS
/// handshake and SASL login. Those lose their place after a grace period if a new connection is waiting for one.
class admission {
 public:
  explicit admission(control_plane& owner);

  /// Adds this object's advice to the limits from the properties.
  [[nodiscard]] accept_limits extend(accept_limits limits);

  /// Returns the ticket of a new connection that is served on `core`; 0 if the listener has no login.
  [[nodiscard]] std::uint64_t begin_login(const std::string& listener, unsigned core);
  /// The client has logged in, or is gone. Returns whether that frees a place.
  bool end_login(const std::string& listener, std::uint64_t ticket);

  /// Whether `learn_broker_addresses` is due for the node's present view.
  [[nodiscard]] bool lacks_broker_addresses() const;
  /// Resolves the other brokers' hosts, so that a client on such a host can't use up the quota that replication needs.
  rt::task<void> learn_broker_addresses();

 private:
  struct pending_login {
    unsigned core = 0;
    rt::time_point since;
  };
  /// By ticket, so the oldest comes first.
  using login_queue = std::map<std::uint64_t, pending_login>;

  [[nodiscard]] rt::duration charge_connection(std::string_view listener, std::string_view host);
  [[nodiscard]] std::optional<rt::time_point> evict_overdue_login(std::string_view listener);

  control_plane& node_;
  /// For each listener; 0 until the first login.
  std::size_t logins_max_ = 0;
  std::map<std::string, login_queue, std::less<>> logins_;
  std::uint64_t last_ticket_ = 0;
  std::unique_ptr<base::counter> evicted_;
  rt::time_point warning_due_{};
  std::optional<decltype(metadata::image::brokers)> resolved_brokers_;
  std::set<std::string, std::less<>> broker_addresses_;
};

}  // namespace moldau::broker
