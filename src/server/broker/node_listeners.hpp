#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/acceptor.hpp"
#include "server/broker/access/admission.hpp"
#include "server/broker/advertised_listener.hpp"
#include "server/broker/listener_set.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {

class control_plane;
class lifecycle;

/// A node's ports for Kafka's protocol: binds them, limits their connections, and passes each connection to a shard.
/// Lives on core 0.
class node_listeners {
 public:
  /// `host_name` stands for an empty advertised host. `on_change` is called when the open listeners have changed.
  node_listeners(control_plane& node, lifecycle& life, std::string host_name, std::function<void()> on_change);

  /// Binds the listeners of the node's own properties. Connections wait in the backlog until they are accepted.
  [[nodiscard]] result<void> bind();
  void accept_nodes() { acceptor_.start(false); }
  /// Applies the dynamic properties, and then accepts clients. Errors: a static connection limit names an unknown host.
  [[nodiscard]] rt::task<result<void>> accept_clients();
  /// Stops following the dynamic `listeners`.
  rt::task<void> freeze();
  rt::task<void> close() { return acceptor_.stop(); }

  /// Call it for each new image.
  void image_changed();
  /// Call it once the cores have that image.
  rt::task<void> image_published();
  /// Uses the TLS and SASL properties at the end of this node's metadata log, until the published image has caught up.
  /// Without a quorum that image stays behind, and would admit logins that were revoked.
  rt::task<void> use_stored_logins(const metadata::image& stored);
  /// Call it when the broker's dynamic properties have changed.
  rt::task<void> config_changed();

  /// The listeners that `bind` has bound.
  [[nodiscard]] const std::vector<advertised_listener>& configured() const { return configured_; }
  /// The listeners of the moment. Call it after `bind`.
  [[nodiscard]] const listener_set& open() const { return open_.value(); }
  [[nodiscard]] std::uint64_t connections_refused() const { return acceptor_.refused(); }
  /// `max.connections.per.ip`, or its override for this address.
  [[nodiscard]] std::int32_t connections_max_of(std::string_view address) const;

  // Any core may call these.
  void connection_closed(const rt::world& from, const std::string& host, const std::string& listener);
  void login_ended(const std::string& listener, std::uint64_t ticket);

 private:
  [[nodiscard]] accept_limits make_limits();
  void pass_to_shard(unsigned core, std::unique_ptr<rt::connection> socket, const std::string& listener);
  [[nodiscard]] result<void> bind_group(const std::vector<config::endpoint>& bound,
                                        const std::vector<config::endpoint>& advertised, bool controller);
  /// Looks up the hosts of `max.connections.per.ip.overrides`. Errors: one that has no address.
  rt::task<result<void>> resolve_host_limits();
  rt::task<void> update_host_limits();
  rt::task<void> update_logins();

  control_plane& node_;
  lifecycle& life_;
  std::string host_name_;
  std::function<void()> on_change_;
  admission admission_;
  acceptor acceptor_;
  std::vector<advertised_listener> configured_;
  std::optional<listener_set> open_;
  /// The last offset of the image of `use_stored_logins`, while that is in use.
  std::optional<offset> stored_logins_offset_;
  /// By address.
  std::map<std::string, std::int32_t, std::less<>> connections_of_host_max_;
};

}  // namespace moldau::broker
