#include "http_listener.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/config/users_file.hpp"
#include "core/security/basic_login.hpp"
#include "core/security/tls/https.hpp"
#include "server/broker/authentication/node_security.hpp"
#include "server/broker/node.hpp"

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
