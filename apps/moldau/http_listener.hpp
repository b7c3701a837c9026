#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "core/config/broker_config.hpp"
#include "core/http/client.hpp"
#include "core/security/basic_auth.hpp"

namespace moldau::app {

/// The names of the properties of one of a broker's optional HTTP ports.
struct http_listener_properties {
  std::string_view listener;
  std::string_view users_file;
  std::array<std::string_view, 6> ssl;
};

struct http_listener {
  http::url url;
  http::secure_layer secure = {};
  security::basic_users users = {};
  bool requires_certificate = false;

  /// "http://host:port"
  [[nodiscard]] std::string address_at(const rt::endpoint& local) const;
};

/// Nothing if the listener isn't set. Reads the files that the properties name. Errors: `invalid_config`.
[[nodiscard]] result<std::optional<http_listener>> read_http_listener(rt::world& world,
                                                                      const config::broker_config& config,
                                                                      const http_listener_properties& names);

[[nodiscard]] bool is_loopback_host(const std::string& host);

}  // namespace moldau::app
