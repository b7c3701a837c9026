#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "core/config/broker_config.hpp"
#include "core/http/client.hpp"
#include "core/http/login.hpp"
#include "core/security/basic_auth.hpp"

namespace moldau::broker {
class node;
}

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

/// Runs `login`, which isn't empty. If the listener is plain HTTP on loopback, it then refuses an anonymous request for
/// a host name that isn't this node's, because a web page can point its own name at loopback (DNS rebinding). With
/// `checks_posts` false, the port must itself refuse the POST requests of web pages.
[[nodiscard]] http::login_check unless_rebound(const broker::node& node, const http_listener& listener,
                                               http::login_check login, bool checks_posts = true);

[[nodiscard]] bool has_only_plaintext_listeners(const config::broker_config& config);

/// Whether no Kafka listener of the node has TLS or SASL. Listeners count even after their removal: those of the file
/// always, and those that were added at run time until the next start. Call it on core 0.
[[nodiscard]] bool is_open_to_anonymous_clients(broker::node& node);

}  // namespace moldau::app
