#include "core/security/sasl/client_settings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <set>
#include <utility>

#include "core/security/oauth/url.hpp"
#include "core/security/sasl/jaas.hpp"
#include "core/security/sasl/messages.hpp"
#include "core/values/letter_case.hpp"

namespace moldau::security::sasl {
namespace {

/// Reads properties, and remembers which were read and the first mistake.
class settings_reader {
 public:
  explicit settings_reader(const property_map& properties) : properties_(properties) {}

  void refuse(std::string sentence) {
    if (!mistake_) mistake_ = std::move(sentence);
  }

  /// The value of a setting that has several names. `from_jaas` is its value in `sasl.jaas.config`.
  std::string text(std::initializer_list<std::string_view> names, std::string from_jaas = {}) {
    std::string_view source = "sasl.jaas.config";
    std::string value = std::move(from_jaas);
    for (const std::string_view each : names) {
      read_.insert(each);
      const auto found = properties_.find(each);
      if (found == properties_.end() || found->second.empty()) continue;
      if (!value.empty() && value != found->second) {
        refuse(fmt::format("{} and {} disagree: set only one of them", source, each));
      }
      source = each;
      value = found->second;
    }
    return value;
  }

  template <typename T>
  void number(std::string_view property, T least, T most, T& into) {
    const std::string value = text({property});
    if (value.empty()) return;
    const auto [end, failed] = std::from_chars(value.data(), value.data() + value.size(), into);
    if (failed != std::errc() || end != value.data() + value.size() || !(into >= least && into <= most)) {
      refuse(fmt::format("{} must be a number from {} to {}, not '{}'", property, least, most, printable(value)));
    }
  }

  [[nodiscard]] bool mentions_kerberos() const {
    return std::ranges::any_of(properties_, [](const auto& one) {
      return one.first == "sasl.jaas.config" ? one.second.contains("Krb5LoginModule")
                                             : one.first.starts_with("sasl.kerberos.") && !one.second.empty();
    });
  }

  bool flag(std::string_view property) {
    const std::string value = values::upper_case(text({property}));
    if (!value.empty() && value != "TRUE" && value != "FALSE")
      refuse(fmt::format("{} must be true or false", property));
    return value == "TRUE";
  }

  /// Accepts a property that names a Java class only if it is one of Kafka's whose behaviour is built in.
  void java_class(std::string_view property, std::initializer_list<std::string_view> built_in) {
    const std::string value = text({property});
    const std::string_view simple = std::string_view(value).substr(value.rfind('.') + 1);
    if (value.empty() || (value.starts_with("org.apache.kafka.") && std::ranges::count(built_in, simple) > 0)) return;
    refuse(fmt::format("{} names the Java class {}, which moldau can't run", property, printable(value)));
  }

  [[nodiscard]] result<void> finish(std::vector<std::string>* ignored) {
    for (const auto& [property, value] : properties_) {
      if (!is_client_property(property) || read_.contains(property) || value.empty()) continue;
      if (ignored != nullptr) ignored->push_back(property);
    }
    if (mistake_) return fail(errc::invalid_config, *mistake_);
    return {};
  }

 private:
  const property_map& properties_;
  std::set<std::string_view> read_;
  std::optional<std::string> mistake_;
};

result<mechanism> read_mechanism(settings_reader& in) {
  const std::string value = in.text({"sasl.mechanism", "sasl.mechanisms"});
  if (const auto known = parse_mechanism(values::upper_case(value))) return *known;
  // Kafka's default. Without a sign of Kerberos, the property has more likely been forgotten.
  if (value.empty() && in.mentions_kerberos()) return mechanism::gssapi;
  if (value.empty()) return fail(errc::invalid_config, fmt::format("set sasl.mechanism to {}", mechanism_names));
  return fail(errc::invalid_config,
              fmt::format("sasl.mechanism {} isn't supported: use {}", printable(value), mechanism_names));
}

result<jaas_entry> read_login_module(settings_reader& in, mechanism chosen) {
  const std::string value = in.text({"sasl.jaas.config"});
  if (value.empty()) return jaas_entry{};
  auto entries = parse_jaas_entries(value);
  if (!entries) return fail(errc::invalid_config, "sasl.jaas.config: " + entries.error().message);
  if (entries->size() != 1) return fail(errc::invalid_config, "sasl.jaas.config must have exactly one login module");
  const auto kind = entries->front().kind();
  if (kind == login_module::other) {
    return fail(errc::invalid_config,
                "sasl.jaas.config names a login module that isn't supported: use Kafka's PlainLoginModule, "
                "ScramLoginModule or OAuthBearerLoginModule, or Java's Krb5LoginModule");
  }
  // Java's client takes a user name and password from either of the two modules that have them.
  if ((kind == login_module::oauthbearer) != (chosen == mechanism::oauthbearer) ||
      (kind == login_module::kerberos) != (chosen == mechanism::gssapi)) {
    return fail(errc::invalid_config,
                fmt::format("the login module in sasl.jaas.config doesn't fit sasl.mechanism {}", name(chosen)));
  }
  return std::move(entries->front());
}

void read_extensions(settings_reader& in, const jaas_entry& jaas, oauth::token_settings& out) {
  for (const auto& [key, value] : jaas.options) {
    if (key.starts_with("extension_")) out.extensions[key.substr(10)] = value;
  }
  const std::string list = in.text({"sasl.oauthbearer.extensions"});
  for (std::string_view rest = list; !rest.empty();) {
    std::string_view pair = rest.substr(0, rest.find(','));
    rest.remove_prefix(std::min(pair.size() + 1, rest.size()));
    while (pair.starts_with(' ')) pair.remove_prefix(1);
    const std::size_t equals = pair.find('=');
    if (equals == std::string_view::npos) return in.refuse("sasl.oauthbearer.extensions must be key=value,key=value");
    out.extensions[std::string(pair.substr(0, equals))] = pair.substr(equals + 1);
  }
}

void refuse_other_grants(settings_reader& in, const jaas_entry& jaas) {
  const bool unsecured =
      std::ranges::any_of(jaas.options, [](const auto& option) { return option.first.starts_with("unsecuredLogin"); });
  if (in.flag("enable.sasl.oauthbearer.unsecure.jwt") || unsecured) {
    in.refuse("unsigned OAUTHBEARER tokens aren't supported: set sasl.oauthbearer.token.endpoint.url");
  }
  for (const std::string_view each :
       {"sasl.oauthbearer.assertion.file", "sasl.oauthbearer.assertion.private.key.file",
        "sasl.oauthbearer.assertion.private.key.pem", "sasl.oauthbearer.metadata.authentication.type"}) {
    const std::string value = in.text({each});
    if (!value.empty() && value != "none") {
      in.refuse(fmt::format("{} isn't supported: use a client id and secret, or a token file", each));
    }
  }
  const std::string grant = in.text({"sasl.oauthbearer.grant.type"});
  if (!grant.empty() && grant != "client_credentials")
    in.refuse("sasl.oauthbearer.grant.type must be client_credentials");
  const std::string method = values::upper_case(in.text({"sasl.oauthbearer.method"}));
  if (!method.empty() && method != "OIDC" && method != "DEFAULT") {
    in.refuse("sasl.oauthbearer.method must be oidc or default");
  }
  in.java_class("sasl.oauthbearer.jwt.retriever.class",
                {"DefaultJwtRetriever", "ClientCredentialsJwtRetriever", "FileJwtRetriever"});
  in.java_class("sasl.oauthbearer.jwt.validator.class", {"DefaultJwtValidator", "ClientJwtValidator"});
}

oauth::token_settings read_token_settings(settings_reader& in, const jaas_entry& jaas) {
  refuse_other_grants(in, jaas);
  oauth::token_settings out;
  out.endpoint_url = in.text({"sasl.oauthbearer.token.endpoint.url"});
  out.client_id =
      in.text({"sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.id"}, jaas.option("clientId"));
  out.client_secret = in.text({"sasl.oauthbearer.client.credentials.client.secret", "sasl.oauthbearer.client.secret"},
                              jaas.option("clientSecret"));
  out.scope = in.text({"sasl.oauthbearer.scope"}, jaas.option("scope"));
  out.url_encode_header = in.flag("sasl.oauthbearer.header.urlencode");
  read_extensions(in, jaas, out);

  for (const auto& [key, value] : jaas.options) {
    if (key.starts_with("ssl.")) out.http.ssl_properties[key] = value;
  }
  if (auto file = in.text({"https.ca.location"}); !file.empty()) out.http.ssl_properties["ssl.ca.location"] = file;
  if (auto pem = in.text({"https.ca.pem"}); !pem.empty()) out.http.ssl_properties["ssl.ca.pem"] = pem;

  constexpr std::int64_t day_ms = 86'400'000;
  in.number<std::int64_t>("sasl.login.connect.timeout.ms", 1, day_ms, out.http.connect_timeout_ms);
  in.number<std::int64_t>("sasl.login.read.timeout.ms", 1, day_ms, out.http.read_timeout_ms);
  in.number<std::int64_t>("sasl.login.retry.backoff.ms", 0, day_ms, out.retry_backoff_ms);
  in.number<std::int64_t>("sasl.login.retry.backoff.max.ms", 0, day_ms, out.retry_backoff_max_ms);
  in.number("sasl.login.refresh.window.factor", 0.5, 1.0, out.refresh_window_factor);
  in.number("sasl.login.refresh.window.jitter", 0.0, 0.25, out.refresh_window_jitter);
  in.number<std::int64_t>("sasl.login.refresh.min.period.seconds", 0, 900, out.refresh_min_period_seconds);
  in.number<std::int64_t>("sasl.login.refresh.buffer.seconds", 0, 3600, out.refresh_buffer_seconds);
  return out;
}

result<kerberos::settings> read_kerberos_settings(settings_reader& in, const jaas_entry& jaas) {
  kerberos::settings out;
  if (!jaas.module.empty()) {
    MOLDAU_TRY_ASSIGN(out, kerberos::read_login_options(jaas));
  }
  if (values::upper_case(jaas.option("isInitiator")) == "FALSE") {
    in.refuse("a Krb5LoginModule with isInitiator=false can't log in");
  }
  out.principal = in.text({"sasl.kerberos.principal"}, out.principal);
  out.keytab = in.text({"sasl.kerberos.keytab"}, out.keytab);
  if (!in.text({"sasl.kerberos.keytab"}).empty()) out.uses_keytab = true;
  // As in librdkafka, a client without a keytab has the tickets of `kinit`.
  if (!out.uses_keytab) out.uses_ticket_cache = true;
  if (auto name = in.text({"sasl.kerberos.service.name"}, jaas.option("serviceName")); !name.empty()) {
    out.service_name = std::move(name);
  }
  in.number("sasl.kerberos.ticket.renew.window.factor", 0.0, 1.0, out.renew_window_factor);
  in.number("sasl.kerberos.ticket.renew.jitter", 0.0, 1.0, out.renew_jitter);
  in.number<std::int64_t>("sasl.kerberos.min.time.before.relogin", 0, 86'400'000, out.relogin_interval_min_ms);
  return out;
}

result<void> check_kerberos_settings(const kerberos::settings& settings) {
  if (settings.uses_keytab && settings.principal.empty()) {
    return fail(errc::invalid_config, "sasl.kerberos.keytab needs sasl.kerberos.principal");
  }
  if (settings.service_name.find_first_of("/@") != std::string::npos) {
    return fail(errc::invalid_config,
                "sasl.kerberos.service.name must be only the first part of the brokers' principal, such as kafka");
  }
  if ((settings.principal + settings.keytab + settings.ticket_cache + settings.service_name).contains('\0')) {
    return fail(errc::invalid_config, "a Kerberos name or path holds a NUL character");
  }
  return {};
}

result<void> check_token_settings(const oauth::token_settings& settings) {
  if (auto valid = oauth::check_extensions(settings.extensions); !valid) {
    return fail(errc::invalid_config, valid.error().message);
  }
  if (settings.provider) {
    if (settings.endpoint_url.empty()) return {};
    return fail(errc::invalid_config, "set either a token function or sasl.oauthbearer.token.endpoint.url, not both");
  }
  if (settings.endpoint_url.empty()) {
    return fail(errc::invalid_config, "OAUTHBEARER needs sasl.oauthbearer.token.endpoint.url or a token function");
  }
  const auto url = oauth::parse_url(settings.endpoint_url);
  if (!url) return fail(errc::invalid_config, "sasl.oauthbearer.token.endpoint.url " + url.error().message);
  if (url->scheme != oauth::url_scheme::file && (settings.client_id.empty() || settings.client_secret.empty())) {
    return fail(errc::invalid_config,
                "the token endpoint needs sasl.oauthbearer.client.credentials.client.id and "
                "sasl.oauthbearer.client.credentials.client.secret");
  }
  return {};
}

}  // namespace

bool is_client_property(std::string_view name) {
  return name.starts_with("sasl.") || name.starts_with("https.ca.") || name == "enable.sasl.oauthbearer.unsecure.jwt";
}

result<client_settings> read_client_settings(const property_map& properties, std::vector<std::string>* ignored) {
  settings_reader in(properties);
  client_settings out;
  MOLDAU_TRY_ASSIGN(out.mechanism, read_mechanism(in));
  MOLDAU_TRY_ASSIGN(const jaas_entry jaas, read_login_module(in, out.mechanism));
  in.java_class("sasl.login.class", {"DefaultLogin", "KerberosLogin", "OAuthBearerRefreshingLogin"});
  in.java_class("sasl.login.callback.handler.class", {"OAuthBearerLoginCallbackHandler"});
  in.java_class("sasl.client.callback.handler.class",
                {"SaslClientCallbackHandler", "KerberosClientCallbackHandler", "OAuthBearerSaslClientCallbackHandler"});
  if (out.mechanism == mechanism::oauthbearer) {
    out.oauth = read_token_settings(in, jaas);
  } else if (out.mechanism == mechanism::gssapi) {
    MOLDAU_TRY_ASSIGN(out.kerberos, read_kerberos_settings(in, jaas));
  } else {
    out.username = in.text({"sasl.username"}, jaas.option("username"));
    out.password = in.text({"sasl.password"}, jaas.option("password"));
    if (values::upper_case(jaas.option("tokenauth")) == "TRUE") {
      in.refuse("sasl.jaas.config asks for a delegation token (tokenauth), which isn't supported");
    }
  }
  MOLDAU_TRY(in.finish(ignored));
  return out;
}

result<void> check(const client_settings& settings) {
  if (settings.mechanism == mechanism::oauthbearer) return check_token_settings(settings.oauth);
  if (settings.mechanism == mechanism::gssapi) return check_kerberos_settings(settings.kerberos);
  if (settings.username.empty() || settings.password.empty()) {
    return fail(errc::invalid_config,
                fmt::format("{} needs a user name and a password: set sasl.username and sasl.password, or "
                            "sasl.jaas.config",
                            name(settings.mechanism)));
  }
  if (settings.username.contains('\0') ||
      (settings.mechanism == mechanism::plain && settings.password.contains('\0'))) {
    return fail(errc::invalid_config, "the SASL user name or password holds a NUL character");
  }
  return {};
}

}  // namespace moldau::security::sasl
