#include "server/broker/authentication/listener_loader.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "core/config/listener_security.hpp"
#include "core/config/text.hpp"
#include "core/security/tls/certificate.hpp"
#include "core/security/tls/partial_reload.hpp"

namespace moldau::broker {
namespace {

namespace sasl = security::sasl;
namespace tls = security::tls;

constexpr std::uint64_t security_file_bytes_max = 16 * 1024 * 1024;
/// The longest token that is accepted, with room for its request.
constexpr std::int64_t anonymous_request_bytes_max = 96 * 1024;

std::string file_state(rt::file_system& files, const std::string& path) {
  if (path.empty()) return {};
  if (const auto content = files.read_file(path, security_file_bytes_max)) return std::string(as_text(content->view()));
  std::string out;
  if (const auto entries = files.list(path)) {
    for (const auto& entry : *entries)
      out += fmt::format("{} {} {}\n", entry.name, entry.size_bytes, entry.modified_ms);
  }
  return out;
}

result<sasl::jaas_file> read_jaas_file(rt::file_system& files, const config::broker_config& config) {
  const std::string& path = config.string("moldau.jaas.file");
  if (path.empty()) return sasl::jaas_file();
  const auto content = files.read_file(path, security_file_bytes_max);
  if (!content) return fail(errc::invalid_config, "can't read the JAAS file: " + content.error().message);
  auto parsed = sasl::parse_jaas_file(as_text(content->view()));
  if (!parsed) return fail(errc::invalid_config, fmt::format("the JAAS file {}: {}", path, parsed.error().message));
  return parsed;
}

result<std::shared_ptr<const tls::context>> load_context(rt::file_system& files, const config::settings& given,
                                                         tls::side side, const tls::context* earlier) {
  MOLDAU_TRY_ASSIGN(const tls::settings chosen, tls::read_settings(given));
  if (earlier != nullptr) return tls::load_with_earlier_key(files, chosen, *earlier);
  return tls::context::load(files, chosen, side);
}

void add_node_credentials(secure_listener& to, const std::string& salt) {
  for (const mechanism_settings& each : to.mechanisms) {
    if (!sasl::is_scram(each.mechanism) || each.users.empty()) continue;
    const auto& [user, password] = *each.users.begin();
    if (!to.node_user.empty() && user != to.node_user) continue;
    to.node_user = user;
    const std::string salted = sasl::salt_password(each.mechanism, password, salt, sasl::scram_iterations_min);
    to.node_credentials[each.mechanism] =
        sasl::make_credential(each.mechanism, salted, salt, sasl::scram_iterations_min);
  }
}

result<std::shared_ptr<secure_listener>> load_inbound(rt::file_system& files, const config::broker_config& config,
                                                      const sasl::jaas_file& jaas, const std::string& listener,
                                                      const tls::context* earlier) {
  const config::security_protocol protocol = config.listener_protocols().at(listener);
  const config::settings given = config::security_settings(config, listener);
  auto out = std::make_shared<secure_listener>();
  if (config::uses_tls(protocol)) {
    MOLDAU_TRY_ASSIGN(out->tls, load_context(files, given, tls::side::server, earlier));
    MOLDAU_TRY_ASSIGN(out->principals, principal_mapper::parse(text_in(given, "ssl.principal.mapping.rules")));
  }
  if (config::uses_sasl(protocol)) {
    MOLDAU_TRY_ASSIGN(out->mechanisms, read_mechanisms(config, jaas, listener));
  }
  out->request_max_bytes = static_cast<std::size_t>(
      std::clamp<std::int64_t>(number_in(given, "sasl.server.max.receive.size"), 0, anonymous_request_bytes_max));
  out->timeout_ms = config.int32("moldau.authentication.timeout.ms");
  out->failure_delay_ms = config.int32("connection.failed.authentication.delay.ms");
  return out;
}

result<loaded_listener> load_both_ways(rt::file_system& files, const config::broker_config& config,
                                       const std::string& listener, const std::string& salt, earlier_keys kept) {
  if (!config.string("security.providers").empty()) {
    return fail(errc::invalid_config, "security.providers names Java classes, which moldau can't run");
  }
  const config::security_protocol protocol = config.listener_protocols().at(listener);
  sasl::jaas_file jaas;
  if (config::uses_sasl(protocol)) {
    MOLDAU_TRY_ASSIGN(jaas, read_jaas_file(files, config));
  }
  const auto& controllers = config.list("controller.listener.names");
  const auto is_this = [&](const std::string& one) { return config::equal_ignoring_case(one, listener); };
  const bool is_of_controllers = std::ranges::any_of(controllers, is_this);
  loaded_listener out;
  if (config.is_controller() || !is_of_controllers) {
    MOLDAU_TRY_ASSIGN(out.inbound, load_inbound(files, config, jaas, listener, kept.inbound));
    if (is_of_controllers) add_node_credentials(*out.inbound, salt);
  }
  if (is_of_controllers ? !is_this(controllers.front()) : listener != config.inter_broker_listener()) return out;

  const std::string_view mechanism_property =
      is_of_controllers ? "sasl.mechanism.controller.protocol" : "sasl.mechanism.inter.broker.protocol";
  MOLDAU_TRY_ASSIGN(const config::settings client,
                    read_outbound_properties(config, jaas, listener, mechanism_property));
  if (config::uses_tls(protocol)) {
    MOLDAU_TRY_ASSIGN(out.client_tls, load_context(files, client, tls::side::client, kept.client));
  }
  if (config::uses_sasl(protocol)) {
    MOLDAU_TRY_ASSIGN(out.client_login, sasl::read_client_settings(client));
    MOLDAU_TRY(sasl::check(*out.client_login));
  }
  return out;
}

}  // namespace

result<config::settings> inter_broker_client_properties(rt::file_system& files, const config::broker_config& config) {
  MOLDAU_TRY_ASSIGN(const sasl::jaas_file jaas, read_jaas_file(files, config));
  return read_outbound_properties(config, jaas, config.inter_broker_listener(), "sasl.mechanism.inter.broker.protocol");
}

listener_fingerprint fingerprint_of(rt::file_system& files, const config::broker_config& config,
                                    std::string_view listener) {
  listener_fingerprint out;
  const auto add = [](std::string& to, std::string_view key, std::string_view value) {
    to = sasl::hmac(sasl::mechanism::scram_sha_256, to + std::string(key), value);
  };
  for (const auto& [key, value] : config::security_settings(config, listener)) {
    if (!key.starts_with("ssl.")) continue;
    add(out.tls, key, value);
    if (key.ends_with(".location")) add(out.tls, key, file_state(files, value));
  }
  for (const sasl::mechanism of : sasl::all_mechanisms) {
    for (const auto& [key, value] : config::security_settings(config, listener, name(of))) {
      if (!key.starts_with("ssl.")) add(out.sasl, key, value);
    }
    add(out.sasl, name(of), {});
  }
  add(out.sasl, config.string("sasl.mechanism.inter.broker.protocol"),
      file_state(files, config.string("moldau.jaas.file")));
  return out;
}

result<loaded_listener> load_listener(rt::file_system& files, const config::broker_config& config,
                                      const std::string& listener, const std::string& salt, earlier_keys kept) {
  auto loaded = load_both_ways(files, config, listener, salt, kept);
  if (loaded) return loaded;
  return fail(errc::invalid_config, fmt::format("listener {}: {}", listener, loaded.error().message));
}

std::shared_ptr<const tls::context> reload_client_trust(rt::file_system& files, const config::broker_config& config,
                                                        std::string_view listener, const tls::context& earlier) {
  auto loaded = load_context(files, config::security_settings(config, listener), tls::side::client, &earlier);
  return loaded ? *std::move(loaded) : tls::client_without_trust(files);
}

result<void> check_replacement(const tls::certificate_info& current, const tls::certificate_info& next,
                               const config::settings& properties, std::int64_t now_ms) {
  const auto allows = [&](std::string_view property) {
    return config::equal_ignoring_case(text_in(properties, property), "true");
  };
  MOLDAU_TRY(tls::check_renewed_dates(current, next, now_ms));
  if (next.subject != current.subject && !allows("ssl.allow.dn.changes")) {
    return fail(errc::invalid_config, fmt::format("the new certificate is for '{}' instead of '{}', which needs "
                                                  "ssl.allow.dn.changes=true or a restart",
                                                  next.subject, current.subject));
  }
  if (const auto host = tls::find_lost_name(current, next); host && !allows("ssl.allow.san.changes")) {
    return fail(
        errc::invalid_config,
        fmt::format("the new certificate lacks {}, which needs ssl.allow.san.changes=true or a restart", *host));
  }
  return {};
}

}  // namespace moldau::broker
