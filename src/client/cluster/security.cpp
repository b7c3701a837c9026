#include "client/cluster/security.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "client/known_properties.hpp"
#include "core/security/sasl/client.hpp"
#include "core/security/tls/context.hpp"

namespace moldau::client {
namespace {

constexpr auto tls_reload_interval = std::chrono::minutes(1);

bool uses_tls(security_protocol protocol) {
  return protocol == security_protocol::ssl || protocol == security_protocol::sasl_ssl;
}

bool uses_sasl(security_protocol protocol) {
  return protocol == security_protocol::sasl_plaintext || protocol == security_protocol::sasl_ssl;
}

struct security_settings {
  std::optional<security::tls::settings> tls;
  std::optional<security::sasl::client_settings> sasl;
  /// SASL properties without an effect.
  std::vector<std::string> unused;
};

std::string_view mechanism_text(sasl_mechanism mechanism) {
  switch (mechanism) {
    case sasl_mechanism::plain:
      return "PLAIN";
    case sasl_mechanism::scram_sha_256:
      return "SCRAM-SHA-256";
    case sasl_mechanism::scram_sha_512:
      return "SCRAM-SHA-512";
    case sasl_mechanism::oauthbearer:
      return "OAUTHBEARER";
    case sasl_mechanism::gssapi:
      return "GSSAPI";
  }
  return {};
}

/// The options' properties, and their fields as properties too.
result<properties> merge_security_fields(const security_options& options) {
  const std::pair<std::string_view, std::string_view> fields[] = {
      {"ssl.truststore.location", options.truststore_location},
      {"ssl.truststore.password", options.truststore_password},
      {"ssl.keystore.location", options.keystore_location},
      {"ssl.keystore.password", options.keystore_password},
      {"ssl.key.password", options.key_password},
      {"sasl.mechanism", options.mechanism ? mechanism_text(*options.mechanism) : std::string_view()},
      {"sasl.username", options.username},
      {"sasl.password", options.password}};
  properties all = options.properties;
  for (const auto& [property, value] : fields) {
    if (value.empty()) continue;
    const bool is_for_tls = property.starts_with("ssl.");
    if (!(is_for_tls ? uses_tls(options.protocol) : uses_sasl(options.protocol))) {
      return fail(errc::invalid_argument, fmt::format("{} is set, but security.protocol isn't {} or SASL_SSL", property,
                                                      is_for_tls ? "SSL" : "SASL_PLAINTEXT"));
    }
    if (all.try_emplace(std::string(property), value).first->second != value) {
      return fail(errc::invalid_argument,
                  fmt::format("{} is set as a field and as a property, with different values", property));
    }
  }
  return all;
}

result<security_settings> read_security(const security_options& options) {
  MOLDAU_TRY_ASSIGN(const properties all, merge_security_fields(options));
  security_settings out;
  if (uses_tls(options.protocol)) {
    MOLDAU_TRY_ASSIGN(out.tls, security::tls::read_settings(all));
  }
  if (uses_sasl(options.protocol)) {
    MOLDAU_TRY_ASSIGN(out.sasl, security::sasl::read_client_settings(all, &out.unused));
  }
  if (!options.token_provider) return out;
  if (!out.sasl || out.sasl->mechanism != security::sasl::mechanism::oauthbearer) {
    return fail(errc::invalid_argument, "a token provider needs a SASL protocol with sasl.mechanism OAUTHBEARER");
  }
  out.sasl->oauth.provider = [provide = options.token_provider]() -> result<security::oauth::token> {
    MOLDAU_TRY_ASSIGN(oauth_token got, provide());
    return security::oauth::token{
        .value = std::move(got.value), .expires_at_ms = got.expires_at_ms, .extensions = std::move(got.extensions)};
  };
  return out;
}

result<void> find_security_mistake(const client_options& options) {
  for (const auto& [property, value] : options.security.properties) {
    if (!is_security_setting(property)) {
      return fail(errc::invalid_argument, fmt::format("{} isn't a TLS or SASL property", property));
    }
  }
  MOLDAU_TRY_ASSIGN(security_settings read, read_security(options.security));
  for (const std::string& property : read.unused) {
    if (standing_of(property, client_kind::admin) != property_standing::unknown) continue;
    return fail(errc::invalid_argument, fmt::format("{}: there is no such property", property));
  }
  if (read.sasl) MOLDAU_TRY(security::sasl::check(*read.sasl));
  if (!read.tls) return {};
  // The system's certificates take long to load, and can't be the user's mistake.
  if (read.tls->crl_location.empty()) read.tls->verify_certificate = false;
  rt::file_system& files = options.world.is_real() ? real_files() : options.world.get()->files();
  MOLDAU_TRY(security::tls::context::load(files, *read.tls, security::tls::side::client));
  return {};
}

}  // namespace

bool is_security_setting(std::string_view name) {
  return security::tls::is_property(name) || security::sasl::is_client_property(name);
}

result<std::vector<std::string>> check_security_properties(const security_options& options) {
  const auto read = read_security(options);
  if (!read) return fail(errc::invalid_argument, read.error().message);
  std::vector<std::string> used;
  for (const auto& [property, value] : options.properties) {
    const bool is_used = security::tls::is_property(property)
                             ? read->tls.has_value()
                             : read->sasl && std::ranges::find(read->unused, property) == read->unused.end();
    if (is_used) used.push_back(property);
  }
  return used;
}

result<void> check_security(const client_options& options) {
  if (const auto checked = find_security_mistake(options); !checked) {
    return fail(errc::invalid_argument, checked.error().message);
  }
  return {};
}

credentials::credentials(rt::world& world, const client_options& options)
    : world_(world), options_(options.security), log_(options.log) {}

rt::task<result<peer::security_options>> credentials::for_new_connection() {
  MOLDAU_CO_TRY_ASSIGN(const security_settings read, read_security(options_));
  if (read.sasl && !current_.login) {
    MOLDAU_CO_TRY_ASSIGN(current_.login, security::sasl::login::create(world_, *read.sasl));
  }
  if (!read.tls || (current_.tls && world_.now() < reload_at_)) co_return current_;
  reload_at_ = world_.now() + tls_reload_interval;
  const auto load = [&] {
    return security::tls::context::load(world_.files(), *read.tls, security::tls::side::client);
  };
  auto loaded = co_await world_.offload(load);
  if (loaded) {
    current_.tls = *std::move(loaded);
  } else if (!current_.tls) {
    co_return std::unexpected(loaded.error());
  } else if (log_) {
    log_(log_severity::warn, "client: keeping the former certificates: " + loaded.error().message);
  }
  co_return current_;
}

void credentials::close() {
  if (current_.login) current_.login->close();
}

}  // namespace moldau::client
