#include "connect/rest/security.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "core/config/users_file.hpp"
#include "core/security/basic_login.hpp"
#include "core/security/sasl/jaas.hpp"
#include "core/security/tls/https.hpp"

namespace moldau::connect {
namespace {

namespace tls = security::tls;

constexpr std::uint64_t users_file_bytes_max = 1U << 20U;

/// As in Kafka Connect: the properties with the listener's prefix if there are any, otherwise the plain ones.
result<tls::settings> rest_tls_settings(const worker_config& config, std::string_view property) {
  const std::string prefix = fmt::format("{}.https.", property);
  tls::property_map own;
  for (const auto& [name, text] : config.all()) {
    if (name.starts_with(prefix)) own[name.substr(prefix.size())] = text;
  }
  if (own.empty()) return tls::read_settings({config.all().begin(), config.all().end()});
  // Kafka Connect would drop it, and let every client in.
  const std::string_view plain_auth = detail::trim(config.text("ssl.client.auth"));
  if (!own.contains("ssl.client.auth") && !plain_auth.empty() && !detail::equals_without_case(plain_auth, "none")) {
    return fail(errc::invalid_argument,
                fmt::format("ssl.client.auth doesn't apply once other properties begin with {0}: "
                            "set {0}ssl.client.auth",
                            prefix));
  }
  for (const auto& [name, text] : own) {
    if (!tls::is_property(name))
      return fail(errc::invalid_argument, fmt::format("{}{} isn't a TLS property", prefix, name));
  }
  return tls::read_settings(own);
}

result<http::secure_layer> rest_https(rt::world& home, const worker_config& config, std::string_view property,
                                      tls::side role) {
  const auto read = rest_tls_settings(config, property);
  result<http::secure_layer> layer = read ? tls::reloading_https(home, *read, role) : std::unexpected(read.error());
  if (!layer) return fail(errc::invalid_argument, fmt::format("{}.https: {}", property, layer.error().message));
  return layer;
}

/// The file that the PropertyFileLoginModule in the section KafkaConnect names.
result<std::string> users_file_from_jaas(rt::world& home, const std::string& path) {
  MOLDAU_TRY_ASSIGN(const shared_bytes text, home.files().read_file(path, users_file_bytes_max));
  const auto sections = security::sasl::parse_jaas_file(as_text(text));
  if (!sections) return fail(errc::invalid_argument, fmt::format("{}: {}", path, sections.error().message));
  const auto own = sections->find("KafkaConnect");
  if (own == sections->end() || own->second.size() != 1 ||
      !own->second.front().module.ends_with(".PropertyFileLoginModule") || own->second.front().option("file").empty()) {
    return fail(errc::invalid_argument,
                fmt::format("{} needs a section KafkaConnect with only a PropertyFileLoginModule and its file", path));
  }
  return own->second.front().option("file");
}

result<security::basic_users> read_rest_users(rt::world& home, const worker_config& config) {
  std::string path(detail::trim(config.text("moldau.rest.users.file")));
  if (path.empty()) {
    const std::string jaas(detail::trim(config.text("moldau.jaas.file")));
    if (jaas.empty() && detail::trim(config.text("rest.extension.classes")).empty()) return security::basic_users();
    if (jaas.empty()) {
      return fail(
          errc::invalid_argument,
          "there are no users: set moldau.rest.users.file, or name a JAAS file in moldau.jaas.file or KAFKA_OPTS");
    }
    MOLDAU_TRY_ASSIGN(path, users_file_from_jaas(home, jaas));
  }
  if (config.is_distributed() && detail::trim(config.text("connect.protocol")) != "sessioned") {
    return fail(
        errc::invalid_argument,
        "it needs connect.protocol=sessioned, because workers have no password and prove themselves by signing");
  }
  MOLDAU_TRY_ASSIGN(const shared_bytes text, home.files().read_file(path, users_file_bytes_max));
  MOLDAU_TRY_ASSIGN(security::basic_users users, config::parse_users_file(path, as_text(text)));
  MOLDAU_TRY(security::check_password_hashes(users));
  return users;
}

/// With a misspelt prefix, REST would ask for no certificate.
result<void> check_client_auth_prefixes(const worker_config& config) {
  for (const auto& [name, text] : config.all()) {
    const bool is_for_rest = name.starts_with("listener") || name.starts_with("admin.listener");
    if (!is_for_rest || !name.ends_with(".client.auth") || name == "listeners.https.ssl.client.auth" ||
        name == "admin.listeners.https.ssl.client.auth" || detail::equals_without_case(detail::trim(text), "none")) {
      continue;
    }
    return fail(errc::invalid_argument, fmt::format("{} would have no effect: write listeners.https.ssl.client.auth or "
                                                    "admin.listeners.https.ssl.client.auth",
                                                    name));
  }
  return {};
}

/// The path is decoded, so "%2F" in a name looks like a slash. No other route with these methods begins with
/// /connectors/ and ends so.
bool is_internal_request(const http::request& request) {
  return request.path.starts_with("/connectors/") &&
         ((request.verb == http::method::post && request.path.ends_with("/tasks")) ||
          (request.verb == http::method::put && request.path.ends_with("/fence")));
}

}  // namespace

result<rest_security> rest_security::make(rt::world& home, const worker_config& config) {
  MOLDAU_TRY(check_client_auth_prefixes(config));
  auto users = read_rest_users(home, config);
  if (!users)
    return fail(errc::invalid_argument, fmt::format("REST's basic authentication: {}", users.error().message));
  rest_security out(home, config);
  out.users_ = *std::move(users);
  return out;
}

result<http::secure_layer> rest_security::for_listener(std::string_view property) const {
  return rest_https(*home_, *config_, property, tls::side::server);
}

result<http::secure_layer> rest_security::for_workers() {
  if (!to_workers_) {
    MOLDAU_TRY_ASSIGN(to_workers_, rest_https(*home_, *config_, "listeners", tls::side::client));
  }
  return to_workers_;
}

bool rest_security::authenticates(std::string_view property, bool is_https) const {
  if (!users_.empty()) return true;
  const auto read = rest_tls_settings(*config_, property);
  return is_https && read && read->client_auth == tls::client_auth::required;
}

http::login_check rest_security::login(std::function<bool()> is_signed) const {
  return security::basic_login(*home_, users_, [is_signed = std::move(is_signed)](const http::request& head) {
    // A browser's preflight carries no password, and changes nothing.
    return head.verb == http::method::options || (is_signed() && is_internal_request(head));
  });
}

}  // namespace moldau::connect
