#pragma once

#include <cstdint>
#include <string>

#include "core/config/broker_config.hpp"
#include "core/rt/transport.hpp"

namespace moldau::broker {

/// A listener as it is bound and as clients are told of it.
struct advertised_listener {
  std::string name;
  std::string host;
  std::uint16_t port = 0;
  bool controller = false;
  /// The host as the properties name it, empty for every address; the port that the system chose for 0.
  rt::endpoint bound;
  config::security_protocol protocol = config::security_protocol::plaintext;
};

}  // namespace moldau::broker
