#include "http_listener.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "core/base/hosts.hpp"
#include "core/config/text.hpp"
#include "core/config/users_file.hpp"
#include "core/security/basic_login.hpp"
#include "core/security/tls/https.hpp"
#include "server/broker/authentication/node_security.hpp"
#include "server/broker/node.hpp"
#include "start.hpp"

namespace moldau::app {
namespace {

result<void> read_listener_tls(rt::world& world, const config::broker_config& config,
                               const http_listener_properties& names, http_listener& into) {
  const std::string_view prefix = names.ssl[0].substr(0, names.ssl[0].find("ssl."));
  security::tls::property_map given;
  for (const std::string_view name : names.ssl) given.emplace(name.substr(prefix.size()), config.string(name));
  MOLDAU_TRY_ASSIGN(security::tls::settings settings, security::tls::read_settings(given));
  if (!into.url.is_https) {
    if (settings == security::tls::settings{}) return {};
    return fail(errc::invalid_config, fmt::format("{}ssl.* need a listener that begins with https://", prefix));
  }
  if (settings.keystore_location.empty()) {
    return fail(errc::invalid_config, fmt::format("an https:// listener needs {}ssl.keystore.location", prefix));
  }
  if (settings.client_auth != security::tls::client_auth::none && settings.truststore_location.empty()) {
    return fail(errc::invalid_config, fmt::format("{0}ssl.client.auth needs {0}ssl.truststore.location", prefix));
  }
  into.requires_certificate = settings.client_auth == security::tls::client_auth::required;
  MOLDAU_TRY_ASSIGN(into.secure,
                    security::tls::reloading_https(world, std::move(settings), security::tls::side::server));
  return {};
}

rt::task<std::optional<http::login_refusal>> refuse_unless_logged_in(rt::task<std::optional<http::login_refusal>> login,
                                                                     const http::request& head) {
  auto refusal = co_await std::move(login);
  if (refusal || !head.user.empty()) co_return refusal;
  co_return http::login_refusal{
      .status = 403,
      .message = fmt::format("The host name {:?} is refused, because this port is on loopback and the request has no "
                             "login. Use localhost, and let a reverse proxy send that as the Host header",
                             head.header("Host").value_or(""))};
}

}  // namespace

std::string http_listener::address_at(const rt::endpoint& local) const {
  return fmt::format("{}://{}", url.is_https ? "https" : "http", local.to_string());
}

result<std::optional<http_listener>> read_http_listener(rt::world& world, const config::broker_config& config,
                                                        const http_listener_properties& names) {
  std::string text = config.string(names.listener);
  if (text.empty()) return std::nullopt;
  if (const std::size_t at = text.find("://:"); at != std::string::npos) text.insert(at + 3, "0.0.0.0");
  const auto url = http::parse_url(text);
  if (!url || url->target != "/") {
    return fail(errc::invalid_config, fmt::format("{} must be http://HOST:PORT or https://HOST:PORT", names.listener));
  }
  if (!config.is_broker()) {
    return fail(errc::invalid_config, fmt::format("{} needs a node with the role broker", names.listener));
  }
  http_listener out{.url = *url};
  MOLDAU_TRY(read_listener_tls(world, config, names, out));
  if (const std::string& path = config.string(names.users_file); !path.empty()) {
    MOLDAU_TRY_ASSIGN(const shared_bytes content, world.files().read_file(path, 1U << 20U));
    MOLDAU_TRY_ASSIGN(out.users, config::parse_users_file(path, as_text(content)));
    MOLDAU_TRY(security::check_password_hashes(out.users));
  }
  return out;
}

http::login_check unless_rebound(const broker::node& node, const http_listener& listener, http::login_check login,
                                 bool checks_posts) {
  if (listener.url.is_https || !base::is_loopback(listener.url.server.host)) return login;
  std::vector<std::string> own_names{host_name()};
  for (const broker::advertised_listener& one : node.listeners()) own_names.push_back(one.host);
  return [own_names = std::move(own_names), login = std::move(login), checks_posts](http::request& head,
                                                                                    std::string address) {
    const auto name = base::dns_name_in_host_header(head.header("Host").value_or(""));
    const auto is_requested = [&](const std::string& own) { return config::equal_ignoring_case(own, *name); };
    // Browsers always send a Host.
    if (!name || name->empty() || std::ranges::any_of(own_names, is_requested) ||
        (!checks_posts && head.verb == http::method::post))
      return login(head, std::move(address));
    return refuse_unless_logged_in(login(head, std::move(address)), head);
  };
}

bool has_only_plaintext_listeners(const config::broker_config& config) {
  return std::ranges::all_of(config.broker_listeners(), [](const config::endpoint& one) {
    return one.protocol == config::security_protocol::plaintext;
  });
}

bool is_open_to_anonymous_clients(broker::node& node) {
  return has_only_plaintext_listeners(node.static_config()) && has_only_plaintext_listeners(*node.view().config) &&
         !node.security().was_ever_secured();
}

}  // namespace moldau::app
