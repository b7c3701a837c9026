#include "mongodb/client/connection_options.hpp"

#include "common/sql/url_parameters.hpp"
#include "core/values/percent_encoding.hpp"

namespace moldau::connectors::mongodb {
namespace {

constexpr setting connection_settings[] = {
    {"connection.uri", config_type::string, "mongodb://localhost:27017",
     "The connection string, with the login and options such as tls, readPreference and w"},
    {"connection.ssl.truststore", config_type::string, "",
     "With TLS, the trusted certificates in a JKS, PKCS12 or PEM file. Without it, the system's are trusted"},
    {"connection.ssl.truststorePassword", config_type::password, "", "The trust store's password"},
    {"connection.ssl.keystore", config_type::string, "",
     "With TLS, the client's key and certificate in a JKS, PKCS12 or PEM file"},
    {"connection.ssl.keystorePassword", config_type::password, "", "The key store's password"},
    {"server.api.version", config_type::string, "", "The version of MongoDB's Stable API to declare", "1"},
    {"server.api.strict", config_type::boolean, "false", "Has the server refuse commands outside that version"},
    {"server.api.deprecation.errors", config_type::boolean, "false", "Has the server refuse deprecated commands"},
    {"mongo.errors.tolerance", config_type::string, "",
     "Replaces errors.tolerance for documents that can't be converted or written. It never skips an outage or a lost "
     "oplog",
     "none all data"},
};

constexpr refused_setting refused_connection_settings[] = {
    {"mongo.custom.auth.mechanism.enable", "false", "Java classes can't be loaded; put the login into connection.uri"},
};

/// The options that libmongoc reads. It ignores all others.
constexpr std::string_view honoured_uri_options =
    "appName authMechanism authMechanismProperties authSource canonicalizeHostname compressors connectTimeoutMS "
    "directConnection gssapiServiceName heartbeatFrequencyMS journal loadBalanced localThresholdMS maxStalenessSeconds "
    "readConcernLevel readPreference readPreferenceTags replicaSet retryReads retryWrites safe "
    "serverSelectionTimeoutMS "
    "serverSelectionTryOnce socketCheckIntervalMS socketTimeoutMS srvMaxHosts srvServiceName ssl "
    "sslAllowInvalidCertificates sslAllowInvalidHostnames sslCertificateAuthorityFile sslClientCertificateKeyFile "
    "sslClientCertificateKeyPassword tls tlsAllowInvalidCertificates tlsAllowInvalidHostnames tlsCAFile "
    "tlsCertificateKeyFile tlsCertificateKeyFilePassword tlsDisableCertificateRevocationCheck "
    "tlsDisableOCSPEndpointCheck tlsInsecure w wTimeoutMS zlibCompressionLevel";
/// Options for the Java driver's pool, threads and UUID objects, none of which a task has.
constexpr std::string_view pool_uri_options =
    "maxConnecting maxIdleTimeMS maxLifeTimeMS maxPoolSize minPoolSize serverMonitoringMode streamType "
    "uuidRepresentation waitQueueMultiple waitQueueTimeoutMS";

/// A misspelled option could turn off TLS or weaken the write concern.
result<void> check_uri_options(std::string_view setting_name, std::string_view query) {
  // A password that isn't escaped may look like an option.
  const bool may_have_secret = query.contains('@') || query.contains("assword") || query.contains("TOKEN");
  while (!query.empty()) {
    std::string_view text = take_until(query, '&');
    const std::string_view name = take_until(text, '=');
    if (text.find('=', text.find(';')) != std::string_view::npos) {
      return bad_setting(setting_name, "Separate its options with & instead of a semicolon");
    }
    const auto is_among = [&](std::string_view names) {
      return std::ranges::any_of(sql::split_words(names), [&](auto one) { return equals_without_case(one, name); });
    };
    if (name.empty() || is_among(honoured_uri_options) || is_among(pool_uri_options)) continue;
    return bad_setting(setting_name, (may_have_secret ? "An option" : "The option " + std::string(name)) +
                                         " is unknown or unsupported");
  }
  return {};
}

}  // namespace

result<uri_parts> uri_parts::parse(std::string_view name, std::string_view text) {
  uri_parts out;
  out.scheme = text.starts_with("mongodb+srv://") ? "mongodb+srv://" : "mongodb://";
  if (!text.starts_with(out.scheme)) return bad_setting(name, "It must begin with mongodb:// or mongodb+srv://");
  text.remove_prefix(out.scheme.size());
  std::string_view path = take_until(text, '?');
  out.query = text;
  const std::string_view authority = take_until(path, '/');
  out.database = path;
  out.login = authority.substr(0, authority.rfind('@') + 1);
  out.hosts = authority.substr(out.login.size());
  const bool is_login_cut = path.contains('@') || text.substr(0, text.find('=')).contains('@');
  if (out.hosts.empty() || is_login_cut || std::ranges::count(out.login, '@') > 1) {
    return bad_setting(name, "It needs a host, and the user and password must be percent-encoded");
  }
  // libmongoc would ignore it, and connect directly.
  if (out.option("proxyHost")) return bad_setting(name, "SOCKS proxies (proxyHost) aren't supported");
  MOLDAU_TRY(check_uri_options(name, out.query));
  return out;
}

std::optional<std::string_view> uri_parts::option(std::string_view name) const {
  for (std::string_view rest = query; !rest.empty();) {
    std::string_view pair = take_until(rest, '&');
    if (equals_without_case(take_until(pair, '='), name)) return pair;
  }
  return std::nullopt;
}

bool uri_parts::uses_tls() const {
  const std::string_view by_default = scheme.contains("+srv") ? "true" : "false";
  return equals_without_case(option("tls").value_or(option("ssl").value_or(by_default)), "true");
}

void uri_parts::add_option(std::string_view name, std::string_view text) {
  if (option(name) || text.empty()) return;
  query.append(query.empty() ? "" : "&").append(name).append("=").append(values::percent_encode(text));
}

std::string uri_parts::text() const {
  return scheme + login + hosts + "/" + database + (query.empty() ? "" : "?") + query;
}

void declare_connection(config_definition& into) {
  declare(into, connection_settings);
  declare(into, refused_connection_settings);
}

result<connection_options> read_connection_options(const settings& with) {
  MOLDAU_TRY_ASSIGN(const uri_parts uri, uri_parts::parse("connection.uri", trim(with.text("connection.uri"))));
  connection_options out{.uri = uri.text(),
                         .has_server_api = !text_of(with, "server.api.version").empty(),
                         .is_api_strict = with.flag("server.api.strict"),
                         .has_deprecation_errors = with.flag("server.api.deprecation.errors")};
  out.trust_store = {text_of(with, "connection.ssl.truststore"),
                     std::string(with.text("connection.ssl.truststorePassword"))};
  out.key_store = {text_of(with, "connection.ssl.keystore"), std::string(with.text("connection.ssl.keystorePassword"))};
  if (!uri.uses_tls() && !(out.trust_store.path + out.key_store.path).empty()) {
    return bad_setting("connection.uri", "A trust store or key store is set, so it needs the option tls=true");
  }
  return out;
}

bool tolerates_errors(const settings& with) {
  const std::string tolerance = text_of(with, "mongo.errors.tolerance", "errors.tolerance");
  return !tolerance.empty() && !equals_without_case(tolerance, "none");
}

}  // namespace moldau::connectors::mongodb
