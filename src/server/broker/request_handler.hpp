#pragma once

#include <cstddef>
#include <string>

#include "core/rt/task.hpp"
#include "server/broker/request.hpp"

namespace moldau::broker {

/// Answers requests; the broker's dispatcher in production.
class request_handler {
 public:
  virtual ~request_handler() = default;
  /// Called on the connection's core. A produce calls `what.settle_order` once the order of its appends is settled.
  virtual rt::task<answer> handle(request& what) = 0;
  /// The client of a connection with a `login_ticket` has authenticated.
  virtual void end_login(peer_info& /*peer*/) {}
  /// The connection ends because of what the client sent: "a client at /10.0.0.7: it ...".
  virtual void refused(std::string reason) { static_cast<void>(reason); }
};

struct connection_limits {
  /// `socket.request.max.bytes`: a longer frame closes the connection.
  std::size_t request_max_bytes = 100U * 1024 * 1024;
  /// How many bytes of requests one connection may have unanswered before it is read no further.
  std::size_t in_flight_max_bytes = 16U * 1024 * 1024;
  /// The same in requests.
  std::size_t in_flight_max = 64;
};

}  // namespace moldau::broker
