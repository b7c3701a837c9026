#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/security/tls/context.hpp"
#include "moldau/connect/connector.hpp"
#include "packets.hpp"

namespace moldau::connectors::mqtt {

struct server_address {
  std::string host;
  std::string port;
  bool uses_tls = false;

  [[nodiscard]] std::string text() const { return (host.contains(':') ? "[" + host + "]" : host) + ":" + port; }
};

/// Reads "tcp://host:1883" or "ssl://[::1]". Errors never repeat the URI, which may hold a password.
[[nodiscard]] result<server_address> parse_server_uri(std::string_view uri);

struct client_options {
  /// Tried in this order.
  std::vector<server_address> servers;
  mqtt::login login;
  /// Null if no server uses TLS.
  std::shared_ptr<const security::tls::context> tls;
  /// For connecting, and for each response.
  std::chrono::seconds timeout{30};
  std::optional<std::chrono::milliseconds> retry_time_max;
  std::size_t packet_bytes_max = 0;
  int qos = 1;

  /// Loads the key stores.
  [[nodiscard]] static result<client_options> from(const connect::settings& with);
};

[[nodiscard]] connect::config_definition source_definition();
[[nodiscard]] connect::config_definition sink_definition();
/// Checks the combinations of settings, and the key stores. It doesn't connect.
[[nodiscard]] std::vector<connect::config_mistake> check_client(const connect::settings& with);
[[nodiscard]] std::vector<connect::config_mistake> check_source(const connect::settings& with);

}  // namespace moldau::connectors::mqtt
