#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "admin/operations/connectors.hpp"
#include "core/http/message.hpp"
#include "core/security/audit/http_events.hpp"
#include "core/security/basic_auth.hpp"
#include "core/security/oauth/token.hpp"
#include "core/security/tls/settings.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/schema/registry_client.hpp"

namespace moldau::console {

struct access_options {
  /// Empty: no login.
  security::basic_users users = {};
  /// Host names that the console is reached by, beside "localhost" and IP addresses.
  std::vector<std::string> host_names = {};
  bool is_https = false;
};

struct oidc_options {
  std::string issuer = {};
  std::string client_id = {};
  /// Empty for a public client.
  std::string client_secret = {};
  std::string scope = "openid";
  std::string audience = {};
  /// Empty: /oidc/callback at the host name of the browser's request.
  std::string redirect_url = {};
  /// The claim that the brokers take for the user's name.
  std::string user_claim = "sub";
  /// Whether the cluster gets the ID token instead of the access token.
  bool uses_id_token = false;
  security::oauth::http_settings http = {};
};

/// Logins with which the console acts as one of the cluster's users.
struct login_options {
  /// Tried in this order. Empty: no login with a password.
  std::vector<client::sasl_mechanism> password_mechanisms = {};
  std::optional<oidc_options> oidc = {};
  /// The properties of the registry's client without credentials, if it gets those of the user too.
  std::optional<schema::registry_client::properties> registry = {};

  [[nodiscard]] bool is_used() const { return !password_mechanisms.empty() || oidc.has_value(); }
};

/// For the child processes that run SQL.
struct query_options {
  /// The properties from which `options::consumer` and `options::registry` were made.
  client::properties client = {};
  std::optional<schema::registry_client::properties> registry = {};
  std::int64_t timeout_ms = 60'000;
  /// For all queries together. Default: 1 GiB, or half of the container's limit if that is less.
  std::optional<std::int64_t> memory_mb = {};
};

/// A console with named clusters serves each of them below this path.
inline constexpr std::string_view clusters_path = "/clusters/";

/// One cluster. All clusters of a console have the same `listen`, `access` and `tls`.
struct options {
  /// Empty for a console without named clusters.
  std::string name = {};
  /// Of all the console's clusters.
  std::vector<std::string> cluster_names = {};
  /// "host:port"
  std::string listen = "127.0.0.1:8080";
  access_options access = {};
  login_options login = {};
  /// With `access.is_https`.
  security::tls::settings tls = {};
  bool is_read_only = false;
  /// The shortest pause between two samples.
  std::int64_t interval_ms = 2'000;
  std::string version = {};

  /// For reading records; its `client` is for all other requests to the cluster too.
  client::consumer_options consumer = {};
  /// Topics that groups write to, by group. The cluster knows them only for transactions.
  std::map<std::string, std::set<std::string>> outputs = {};

  /// Each Connect cluster: its workers' URLs, separated by commas.
  std::vector<std::string> connect = {};
  operations::worker_transport send_to_worker = {};

  /// Gives nothing without a registry. Called on workers.
  std::function<std::optional<schema::registry_client>()> registry = [] { return std::nullopt; };
  std::string registry_url = {};
  query_options queries = {};

  /// Takes a JSON object for each login and each change.
  std::function<void(const std::string&)> log = [](const std::string&) {};
  /// The directory of the audit log; empty for none.
  std::string audit_directory = {};
  /// Set by `serve`.
  security::audit::http_events audit = {};

  /// The path at which this cluster has a route such as "/api/status".
  [[nodiscard]] std::string path_of(std::string_view route) const {
    return (name.empty() ? "" : std::string(clusters_path) + name) + std::string(route);
  }
};

}  // namespace moldau::console
