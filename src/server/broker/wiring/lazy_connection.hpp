#pragma once

#include <memory>
#include <utility>

#include "core/peer/connection.hpp"
#include "core/rt/task.hpp"
#include "core/rt/transport.hpp"
#include "core/rt/world.hpp"
#include "server/broker/wiring/connection_factory.hpp"

namespace moldau::broker {

/// One connection to another node that is opened when it is needed, and anew when it has ended or its address is
/// another one. Lives on one core. Whoever owns it closes it: the destructor mustn't, as it also runs when a simulated
/// process was killed, whose connections have nothing left to wake.
///
/// Opening can be abandoned, so a name or an address that never answers doesn't delay the way to another node.
class lazy_connection {
 public:
  lazy_connection(rt::world& world, std::shared_ptr<const connection_factory> factory, node_role role,
                  peer::connection_options options)
      : world_(world), factory_(std::move(factory)), role_(role), options_(std::move(options)) {}
  lazy_connection(const lazy_connection&) = delete;
  lazy_connection& operator=(const lazy_connection&) = delete;
  ~lazy_connection() = default;

  /// Errors: as `peer::connection::open`; `closed` after `close`, and when `drop` or a call for another address came
  /// while this waited.
  [[nodiscard]] rt::task<result<std::shared_ptr<peer::connection>>> to(rt::endpoint at);

  /// Whether the connection is to that address, or is being opened to it.
  [[nodiscard]] bool is_to(const rt::endpoint& at) const;
  /// Ends the connection, and what waits for it or for a response over it; the next request opens another.
  void drop();
  /// The same, but none is opened any more.
  void close();

 private:
  struct attempt;
  static rt::task<void> open(rt::world& world, std::shared_ptr<const connection_factory> factory, node_role role,
                             peer::connection_options options, std::shared_ptr<attempt> self);
  static void abandon(const std::shared_ptr<attempt>& old);

  rt::world& world_;
  std::shared_ptr<const connection_factory> factory_;
  node_role role_;
  peer::connection_options options_;
  std::shared_ptr<attempt> current_;
  bool closed_ = false;
};

}  // namespace moldau::broker
