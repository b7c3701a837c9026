#include "server/broker/authentication/listener_settings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "core/base/assert.hpp"
#include "core/config/listener_security.hpp"
#include "core/config/text.hpp"
#include "core/security/kerberos/library.hpp"
#include "core/security/sasl/client_settings.hpp"
#include "core/security/sasl/gssapi.hpp"
#include "core/values/letter_case.hpp"
#include "server/broker/authentication/kerberos_rules.hpp"

namespace moldau::broker {
namespace {

namespace sasl = security::sasl;

std::string jaas_property(std::string_view listener, sasl::mechanism of) {
  return values::lower_case(fmt::format("listener.name.{}.{}.sasl.jaas.config", listener, name(of)));
}

sasl::login_module module_of(sasl::mechanism of) {
  if (sasl::is_scram(of)) return sasl::login_module::scram;
  if (of == sasl::mechanism::gssapi) return sasl::login_module::kerberos;
  return of == sasl::mechanism::plain ? sasl::login_module::plain : sasl::login_module::oauthbearer;
}

/// As in Kafka: the property with the listener's prefix, then the file's sections `<listener>.KafkaServer` and
/// `KafkaServer`. Kafka ignores `sasl.jaas.config` without a prefix; here it is the last resort.
result<std::vector<sasl::jaas_entry>> jaas_entries(const config::broker_config& config, const sasl::jaas_file& file,
                                                   std::string_view listener, sasl::mechanism of) {
  const std::string text = text_in(config::security_settings(config, listener, name(of)), "sasl.jaas.config");
  const bool has_prefix = !text.empty() && text != config::trimmed(config.string("sasl.jaas.config"));
  auto section = file.find(values::lower_case(listener) + ".KafkaServer");
  if (section == file.end()) section = file.find("KafkaServer");
  std::vector<sasl::jaas_entry> entries;
  if (!has_prefix && section != file.end()) {
    entries = section->second;
  } else if (!text.empty()) {
    auto parsed = sasl::parse_jaas_entries(text);
    if (!parsed) {
      return fail(errc::invalid_config,
                  fmt::format("{}: {} (a value continues after a line that ends with a backslash)",
                              jaas_property(listener, of), parsed.error().message));
    }
    entries = *std::move(parsed);
  }
  const auto is_usable = [&](const sasl::jaas_entry& one) { return one.kind() == module_of(of); };
  const auto is_foreign = [](const sasl::jaas_entry& one) { return one.kind() == sasl::login_module::other; };
  if (std::ranges::none_of(entries, is_usable) && std::ranges::any_of(entries, is_foreign)) {
    return fail(errc::invalid_config,
                fmt::format("the JAAS configuration of {} names a login module that moldau can't run: use Kafka's "
                            "PlainLoginModule, ScramLoginModule or OAuthBearerLoginModule, or Java's Krb5LoginModule",
                            name(of)));
  }
  // The other entries stay behind: Kafka takes a node's user name and password from any of them.
  if (const auto usable = std::ranges::find_if(entries, is_usable); usable != entries.end()) {
    std::rotate(entries.begin(), usable, usable + 1);
  }
  std::erase_if(entries, is_foreign);
  return entries;
}

/// Accepts a property that names a Java class only if it is one of Kafka's whose behaviour is built in.
result<void> check_java_class(const config::settings& given, std::string_view property,
                              std::initializer_list<std::string_view> built_in) {
  const std::string value = text_in(given, property);
  const std::string_view simple = std::string_view(value).substr(value.rfind('.') + 1);
  if (value.empty() || (value.starts_with("org.apache.kafka.") && std::ranges::count(built_in, simple) > 0)) return {};
  return fail(errc::invalid_config, fmt::format("{} names the Java class {}, which moldau can't run", property, value));
}

/// Users who may alter a broker's properties can give a listener another URL, but can't change this list.
result<void> check_oauth_urls(const config::broker_config& config, const config::settings& given) {
  const std::vector<std::string>& allowed = config.list("moldau.oauth.allowed.urls");
  for (const char* property : {"sasl.oauthbearer.jwks.endpoint.url", "sasl.oauthbearer.token.endpoint.url"}) {
    const std::string url = text_in(given, property);
    if (url.empty() || std::ranges::count(allowed, url) > 0 || std::ranges::count(allowed, "*") > 0) continue;
    return fail(errc::invalid_config, fmt::format("{} isn't in moldau.oauth.allowed.urls", property));
  }
  return {};
}

result<security::oauth::validator_settings> read_validator(const config::settings& given,
                                                           const std::vector<sasl::jaas_entry>& entries) {
  MOLDAU_TRY(
      check_java_class(given, "sasl.oauthbearer.jwt.validator.class", {"DefaultJwtValidator", "BrokerJwtValidator"}));
  const std::string address = text_in(given, "sasl.oauthbearer.jwks.endpoint.url");
  if (address.empty()) {
    return fail(errc::invalid_config,
                "OAUTHBEARER needs sasl.oauthbearer.jwks.endpoint.url: unsigned tokens aren't accepted");
  }
  auto url = security::oauth::parse_url(address);
  if (!url) return fail(errc::invalid_config, "sasl.oauthbearer.jwks.endpoint.url " + url.error().message);
  const auto within_a_year = [&](std::string_view property) {
    return std::clamp<std::int64_t>(number_in(given, property), 0, 365LL * 86'400'000);
  };
  security::oauth::validator_settings out{
      .jwks = *std::move(url),
      .refresh_ms = within_a_year("sasl.oauthbearer.jwks.endpoint.refresh.ms"),
      .retry_backoff_ms = within_a_year("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"),
      .retry_backoff_max_ms = within_a_year("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"),
      .claims = {.expected_issuer = text_in(given, "sasl.oauthbearer.expected.issuer"),
                 .expected_audience = config::split_list(text_in(given, "sasl.oauthbearer.expected.audience")),
                 .sub_claim_name = text_in(given, "sasl.oauthbearer.sub.claim.name"),
                 .clock_skew_seconds = within_a_year("sasl.oauthbearer.clock.skew.seconds")}};
  if (const auto ms = within_a_year("sasl.login.connect.timeout.ms"); ms > 0) out.http.connect_timeout_ms = ms;
  if (const auto ms = within_a_year("sasl.login.read.timeout.ms"); ms > 0) out.http.read_timeout_ms = ms;
  for (const sasl::jaas_entry& entry : entries) {
    for (const auto& [key, value] : entry.options) {
      if (key.starts_with("ssl.")) out.http.ssl_properties.emplace(key, value);
    }
  }
  return out;
}

/// The entry with which a node logs in.
const sasl::jaas_entry* own_entry(const std::vector<sasl::jaas_entry>& entries, sasl::mechanism of) {
  const auto found = std::ranges::find_if(entries, [&](const sasl::jaas_entry& one) {
    if (of == sasl::mechanism::oauthbearer || of == sasl::mechanism::gssapi) return one.kind() == module_of(of);
    return one.kind() != sasl::login_module::kerberos && !one.option("username").empty();
  });
  return found == entries.end() ? nullptr : &*found;
}

std::string kerberos_entry_advice(std::string_view listener) {
  return fmt::format(
      "set {}=com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab=\"FILE\" "
      "principal=\"kafka/HOST@REALM\"; or name a JAAS file in moldau.jaas.file",
      jaas_property(listener, sasl::mechanism::gssapi));
}

result<std::shared_ptr<sasl::gssapi_service>> read_kerberos_service(const config::settings& given,
                                                                    const sasl::jaas_entry* own,
                                                                    std::string_view listener) {
  auto out = std::make_shared<sasl::gssapi_service>();
  if (own != nullptr) {
    MOLDAU_TRY_ASSIGN(out->identity, security::kerberos::read_login_options(*own));
  }
  if (!out->identity.uses_keytab) {
    return fail(errc::invalid_config,
                fmt::format("sasl.enabled.mechanisms has GSSAPI (Kerberos, the default), which needs a keytab: {}. Or "
                            "choose from {}",
                            kerberos_entry_advice(listener), sasl::mechanism_names));
  }
  MOLDAU_TRY_ASSIGN(kerberos_rules rules,
                    kerberos_rules::parse(text_in(given, "sasl.kerberos.principal.to.local.rules")));
  MOLDAU_TRY_ASSIGN(std::string realm, security::kerberos::check_service(out->identity));
  out->default_realm = realm;
  out->user_of = [rules = std::move(rules), realm = std::move(realm)](std::string_view principal) {
    return rules.user_of(principal, realm);
  };
  return out;
}

result<mechanism_settings> read_mechanism(const config::broker_config& config, const sasl::jaas_file& jaas,
                                          std::string_view listener, sasl::mechanism of) {
  const config::settings given = config::security_settings(config, listener, name(of));
  MOLDAU_TRY(check_java_class(given, "sasl.server.callback.handler.class",
                              {"SaslServerCallbackHandler", "PlainServerCallbackHandler", "ScramServerCallbackHandler",
                               "OAuthBearerValidatorCallbackHandler"}));
  MOLDAU_TRY_ASSIGN(const auto entries, jaas_entries(config, jaas, listener, of));
  mechanism_settings out{.mechanism = of,
                         .session_ms = std::clamp<std::int64_t>(number_in(given, "connections.max.reauth.ms"), 0,
                                                                config::longest_wait_ms)};
  if (of == sasl::mechanism::oauthbearer) {
    MOLDAU_TRY(check_oauth_urls(config, given));
    MOLDAU_TRY_ASSIGN(out.tokens, read_validator(given, entries));
    return out;
  }
  if (of == sasl::mechanism::gssapi) {
    MOLDAU_TRY_ASSIGN(out.kerberos, read_kerberos_service(given, own_entry(entries, of), listener));
    return out;
  }
  if (sasl::is_scram(of)) {
    const sasl::jaas_entry* own = own_entry(entries, of);
    if (own != nullptr && !own->option("password").empty())
      out.users[own->option("username")] = own->option("password");
    return out;
  }
  for (const sasl::jaas_entry& entry : entries) {
    for (const auto& [key, password] : entry.options) {
      if (entry.kind() == sasl::login_module::plain && key.starts_with("user_"))
        out.users.emplace(key.substr(5), password);
    }
  }
  if (out.users.empty()) {
    return fail(
        errc::invalid_config,
        fmt::format("PLAIN has no users: set {}=org.apache.kafka.common.security.plain.PlainLoginModule required "
                    "user_NAME=\"PASSWORD\"; or name a JAAS file in moldau.jaas.file",
                    jaas_property(listener, of)));
  }
  return out;
}

std::vector<std::string> enabled_mechanisms(const config::broker_config& config, std::string_view listener) {
  return config::split_list(
      config::upper_case(text_in(config::security_settings(config, listener), "sasl.enabled.mechanisms")));
}

}  // namespace

std::string text_in(const config::settings& given, std::string_view property) {
  const config::definition* known = config::find_broker_definition(property);
  MOLDAU_ASSERT(known != nullptr);
  const auto found = given.find(property);
  return found != given.end() ? found->second : std::string(known->default_value.value_or(""));
}

std::int64_t number_in(const config::settings& given, std::string_view property) {
  const std::string text = text_in(given, property);
  if (text.empty()) return 0;
  // Values were checked when they were set.
  const auto parsed = config::parse_value(*config::find_broker_definition(property), text);
  MOLDAU_ASSERT(parsed);
  return std::get<std::int64_t>(*parsed);
}

result<std::vector<mechanism_settings>> read_mechanisms(const config::broker_config& config,
                                                        const sasl::jaas_file& jaas, std::string_view listener) {
  std::vector<mechanism_settings> out;
  for (const std::string& each : enabled_mechanisms(config, listener)) {
    const auto known = sasl::parse_mechanism(each);
    if (!known) {
      return fail(errc::invalid_config,
                  fmt::format("sasl.enabled.mechanisms has {}, which isn't supported: choose from {}", each,
                              sasl::mechanism_names));
    }
    if (std::ranges::count(out, *known, &mechanism_settings::mechanism) > 0) continue;
    MOLDAU_TRY_ASSIGN(out.emplace_back(), read_mechanism(config, jaas, listener, *known));
  }
  if (out.empty()) {
    return fail(errc::invalid_config,
                fmt::format("sasl.enabled.mechanisms is empty: choose from {}", sasl::mechanism_names));
  }
  return out;
}

result<config::settings> read_outbound_properties(const config::broker_config& config, const sasl::jaas_file& jaas,
                                                  std::string_view listener, std::string_view mechanism_property) {
  const config::security_protocol protocol = config.listener_protocols().at(std::string(listener));
  config::settings out{{"security.protocol", std::string(name(protocol))}};
  for (const auto& [key, value] : config::security_settings(config, listener)) {
    if (config::uses_tls(protocol) && key.starts_with("ssl.")) out.emplace(key, value);
  }
  if (!config::uses_sasl(protocol)) return out;

  const std::string chosen = config::upper_case(config.string(mechanism_property));
  const auto mechanism = sasl::parse_mechanism(chosen);
  if (!mechanism)
    return fail(errc::invalid_config, fmt::format("set {} to {}", mechanism_property, sasl::mechanism_names));
  const bool listens = config.is_controller() || listener == config.inter_broker_listener();
  if (listens && std::ranges::count(enabled_mechanisms(config, listener), chosen) == 0) {
    return fail(errc::invalid_config,
                fmt::format("{0} is {1}, which the listener's sasl.enabled.mechanisms lacks: set {0} to one of those",
                            mechanism_property, chosen));
  }
  config::settings login = config::security_settings(config, listener, chosen);
  MOLDAU_TRY(check_oauth_urls(config, login));
  std::erase_if(login, [](const auto& one) {
    return !one.first.starts_with("sasl.") || one.first == "sasl.jaas.config" ||
           one.first == "sasl.oauthbearer.jwt.validator.class";
  });
  login["sasl.mechanism"] = chosen;
  MOLDAU_TRY_ASSIGN(const auto entries, jaas_entries(config, jaas, listener, *mechanism));
  if (const sasl::jaas_entry* own = own_entry(entries, *mechanism)) {
    login["sasl.jaas.config"] = sasl::to_string(*own);
  } else if (*mechanism == sasl::mechanism::gssapi) {
    return fail(errc::invalid_config,
                fmt::format("{0} is GSSAPI (Kerberos, the default): {1}. Or set {0} to {2}", mechanism_property,
                            kerberos_entry_advice(listener), sasl::mechanism_names));
  } else if (*mechanism != sasl::mechanism::oauthbearer) {
    return fail(errc::invalid_config,
                fmt::format("this node needs a login: put username=\"...\" password=\"...\" into {}",
                            jaas_property(listener, *mechanism)));
  }
  // The server's own properties are among them.
  std::vector<std::string> unused;
  MOLDAU_TRY_ASSIGN(const sasl::client_settings read, sasl::read_client_settings(login, &unused));
  MOLDAU_TRY(sasl::check(read));
  for (const std::string& key : unused) login.erase(key);
  out.merge(login);
  return out;
}

}  // namespace moldau::broker
