#pragma once

#include <string>
#include <string_view>

#include "core/config/providers.hpp"

namespace moldau::config {

/// Whether this process runs in moldau's container image. A container is reached only through the ports that its user
/// publishes, so servers listen on every address there.
[[nodiscard]] bool runs_in_image(const provider_sources& sources);

/// The clients' listener of a broker without `listeners`, as "PLAINTEXT://HOST:PORT". It is on loopback, unless
/// `advertised_listeners` sends clients to another address, or the broker runs in the image.
[[nodiscard]] std::string default_listener(int port, std::string_view advertised_listeners,
                                           const provider_sources& sources);

}  // namespace moldau::config
