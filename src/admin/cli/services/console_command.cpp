#include "admin/cli/services/console_command.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include <CLI/CLI.hpp>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_http.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/services/console_login.hpp"
#include "admin/cli/text/timestamps.hpp"
#include "admin/console/service.hpp"
#include "core/base/hosts.hpp"
#include "core/config/property_parser.hpp"
#include "core/config/users_file.hpp"
#include "core/http/client.hpp"

namespace moldau::cli {
namespace {

/// Shorter than other commands' default, so that the pages soon say that the cluster is unreachable.
constexpr std::int64_t console_timeout_ms = 5'000;

result<client::properties> console_consumer_properties(client::properties given) {
  for (const char* name : {"group.id", "group.instance.id", "auto.offset.reset"}) {
    if (given.contains(name)) {
      return fail(errc::invalid_argument, fmt::format("the console joins no group, so it takes no {}", name));
    }
  }
  // A fetch that waits at the end of a partition would delay the next one.
  given.try_emplace("fetch.max.wait.ms", "10");
  given.try_emplace("fetch.max.bytes", "8388608");
  if (given["client.id"] == "moldau-cli") given["client.id"] = "moldau-console";
  return given;
}

operations::worker_transport console_transport(io::http_credentials credentials) {
  return [credentials = std::move(credentials)](const operations::worker_request& request) -> result<http::response> {
    // A worker behind a proxy has a path before its own.
    MOLDAU_TRY_ASSIGN(http::url url, http::parse_url(request.url));
    if (url.target.ends_with('/')) url.target.pop_back();
    MOLDAU_TRY_ASSIGN(io::http_answer response, io::http(request.url, request.verb, url.target + request.target,
                                                         request.body, request.timeout_ms, credentials));
    return http::response{.status = response.status, .body = std::move(response.body)};
  };
}

result<void> add_console_registry(const context& in, console::options& to) {
  MOLDAU_TRY_ASSIGN(const client::properties given, in.registry_properties());
  if (given.at("schema.registry.url").empty()) return {};
  // Other commands default to this machine's registry. Here, binary records would be looked up there unasked.
  const auto is_url = [](const std::string& pair) { return pair.starts_with("schema.registry.url="); };
  if (in.registry_url.empty() && !in.file_registry_properties.contains("schema.registry.url") &&
      std::ranges::none_of(in.properties, is_url)) {
    return {};
  }
  MOLDAU_TRY_ASSIGN(schema::registry_client registry, schema::registry_client::make(given));
  to.registry = [registry = std::move(registry)] { return registry; };
  to.queries.registry = given;
  to.registry_url = given.at("schema.registry.url");
  return {};
}

result<console::options> read_console_options(const context& in, const console_arguments& given) {
  if (in.output == output_form::json) return fail(errc::invalid_argument, "the console has no --output json");
  console::options out{.listen = given.listen,
                       .access = {.host_names = given.host_names, .is_https = !given.tls_file.empty()},
                       .is_read_only = given.is_read_only,
                       .interval_ms = given.interval_ms,
                       .version = in.given->version,
                       .connect = given.connect,
                       .audit_directory = given.audit_directory};
  if (!given.users_file.empty()) {
    MOLDAU_TRY_ASSIGN(const std::string text, io::read_file(given.users_file));
    MOLDAU_TRY_ASSIGN(out.access.users, config::parse_users_file(given.users_file, text));
  }
  if (out.access.is_https) {
    MOLDAU_TRY_ASSIGN(out.tls, read_server_tls(given.tls_file));
  }
  for (const std::string& pair : given.writes) {
    // A group's name may contain '=', a topic's can't.
    const std::size_t equals = pair.rfind('=');
    if (equals == std::string::npos || equals == 0 || equals + 1 == pair.size()) {
      return fail(errc::invalid_argument, fmt::format("--writes should be GROUP=TOPIC, not '{}'", pair));
    }
    out.outputs[pair.substr(0, equals)].insert(pair.substr(equals + 1));
  }
  if (!given.connect_user.empty() && !given.connect_user.contains(':')) {
    return fail(errc::invalid_argument, "--connect-user should be name:password");
  }
  MOLDAU_TRY_ASSIGN(client::properties of_client, in.client_properties());
  MOLDAU_TRY_ASSIGN(out.login, read_console_login(given, of_client));
  out.queries = {.timeout_ms = given.query_timeout_ms, .memory_mb = given.query_memory_mb};
  MOLDAU_TRY_ASSIGN(out.queries.client, console_consumer_properties(of_client));
  MOLDAU_TRY_ASSIGN(out.consumer, client::consumer_options::from_properties(out.queries.client));
  out.send_to_worker = console_transport({.user = given.connect_user, .tls = of_client});
  MOLDAU_TRY(add_console_registry(in, out));
  if (given.registry_gets_login) {
    MOLDAU_TRY_ASSIGN(out.login.registry, read_registry_without_login(in, out));
  }
  out.log = [](const std::string& line) { io::tell(fmt::format("{} {}\n", show_timestamp(io::wall_ms()), line)); };
  return out;
}

/// The name before the '=' of an option's value.
result<std::string> cluster_name_in(const std::string& pair, std::string_view usage) {
  const std::string name = pair.substr(0, pair.find('='));
  constexpr std::string_view letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
  if (!name.empty() && name.size() + 1 < pair.size() && name.find_first_not_of(letters) == std::string::npos)
    return name;
  return fail(errc::invalid_argument, fmt::format("write {}, with letters, digits, - and _ in the name", usage));
}

result<console::options> read_named_cluster(context in, console_arguments given, const std::string& pair) {
  MOLDAU_TRY_ASSIGN(const std::string name, cluster_name_in(pair, "--cluster NAME=FILE"));
  in.config_file = pair.substr(name.size() + 1);
  in.is_bootstrap_given = false;
  std::erase_if(given.connect, [&](const std::string& one) { return !one.starts_with(name + "="); });
  for (std::string& one : given.connect) one.erase(0, name.size() + 1);
  MOLDAU_TRY(in.client_properties());
  if (!in.file_properties->contains("bootstrap.servers")) {
    return fail(errc::invalid_argument, fmt::format("{} lacks bootstrap.servers", in.config_file));
  }
  auto out = read_console_options(in, given);
  if (!out) return fail(out.error().code, fmt::format("cluster {}: {}", name, out.error().message));
  out->name = name;
  return out;
}

result<std::vector<console::options>> read_clusters(const context& in, const console_arguments& given) {
  std::vector<console::options> out;
  if (given.clusters.empty()) {
    MOLDAU_TRY_ASSIGN(out.emplace_back(), read_console_options(in, given));
    return out;
  }
  const auto names_server = [](const std::string& pair) {
    return pair.starts_with("bootstrap.servers=") || pair.starts_with("schema.registry.url=");
  };
  if (in.is_bootstrap_given || !in.config_file.empty() || !in.registry_url.empty() ||
      std::ranges::any_of(in.properties, names_server)) {
    return fail(errc::invalid_argument,
                "--cluster excludes --bootstrap-server, --command-config, --schema-registry and their variables: set "
                "bootstrap.servers and schema.registry.url in each cluster's file");
  }
  std::vector<std::string> names;
  for (const std::string& pair : given.clusters) {
    MOLDAU_TRY_ASSIGN(out.emplace_back(), read_named_cluster(in, given, pair));
    if (std::ranges::count(names, out.back().name) > 0) {
      return fail(errc::invalid_argument, fmt::format("two clusters are called {}", out.back().name));
    }
    names.push_back(out.back().name);
  }
  for (const std::string& pair : given.connect) {
    MOLDAU_TRY_ASSIGN(const std::string name, cluster_name_in(pair, "--connect NAME=URL together with --cluster"));
    if (std::ranges::count(names, name) == 0) {
      return fail(errc::invalid_argument, fmt::format("--connect names {}, but no --cluster does", name));
    }
  }
  for (console::options& one : out) one.cluster_names = names;
  return out;
}

}  // namespace

result<security::tls::settings> read_server_tls(const std::string& path) {
  MOLDAU_TRY_ASSIGN(const std::string text, io::read_file(path));
  const config::parsed_properties parsed = config::parse_properties(text);
  if (!parsed.mistakes.empty()) return fail(errc::invalid_argument, config::to_text(parsed.mistakes, path));
  client::properties given;
  for (const config::property_line& line : parsed.properties) {
    if (!security::tls::is_property(line.key) && !line.key.starts_with("config.providers")) {
      return fail(errc::invalid_argument, fmt::format("{}:{}: only ssl.* properties belong here", path, line.line));
    }
    given[line.key] = line.value;
  }
  MOLDAU_TRY_ASSIGN(const client::properties resolved, with_provided_values(std::move(given)));
  MOLDAU_TRY_ASSIGN(security::tls::settings out, security::tls::read_settings(resolved));
  if (out.keystore_location.empty() && out.key_location.empty() && out.key_pem.empty()) {
    return fail(errc::invalid_argument, fmt::format("{} names no private key: set ssl.keystore.location", path));
  }
  return out;
}

void add_console_options(CLI::App& to, console_arguments& given) {
  const auto add_list = [&](const std::string& name, std::vector<std::string>& values, const std::string& help) {
    return to.add_option(name, values, help)
        ->expected(1)
        ->allow_extra_args(false)
        ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
  };
  to.add_option("--listen", given.listen, "HOST:PORT; any but a loopback address needs a login")->capture_default_str();
  add_list("--cluster", given.clusters, "NAME=FILE: one of several clusters, with its client properties");
  to.add_flag("--login", given.has_password_login, "Ask for a Kafka user's password, and act as that user");
  to.add_option("--oidc", given.oidc_file, "Offer single sign-on as this file describes it, and act as that user");
  to.add_flag("--registry-login", given.registry_gets_login,
              "Send the user's password or token to the schema registry too");
  to.add_option("--users", given.users_file,
                "Ask for a login from this file of name=password lines; all users have the console's own rights");
  to.add_option("--tls", given.tls_file, "Serve HTTPS with the ssl.* properties of this file");
  to.add_option("--audit-dir", given.audit_directory,
                "Keep an audit log of logins, denials and changes in this directory");
  add_list("--allow-host", given.host_names, "A host name that browsers reach the console by");
  to.add_flag("--read-only", given.is_read_only, "Refuse all changes");
  add_list("--connect", given.connect,
           "A Connect cluster: the URLs of its workers, separated by commas; with --cluster, after NAME=")
      ->envname("MOLDAU_CONNECT_URL");
  to.add_option("--connect-user", given.connect_user, "name:password, if the workers ask for one")
      ->envname("MOLDAU_CONNECT_USER");
  to.add_option("--schema-registry", given.registry_url,
                "Browse this schema registry, and decode and encode records with it")
      ->envname("MOLDAU_SCHEMA_REGISTRY");
  add_list("--writes", given.writes, "GROUP=TOPIC: draw this output of an application in the pipeline");
  to.add_option("--query-timeout-ms", given.query_timeout_ms, "The longest time for an SQL query")
      ->check(CLI::Range(std::int64_t{100}, std::int64_t{3'600'000}))
      ->capture_default_str();
  to.add_option("--query-memory-mb", given.query_memory_mb,
                "The memory for all SQL queries together; by default 1024, or half of a smaller container")
      ->check(CLI::Range(std::int64_t{64}, std::int64_t{1'048'576}));
  to.add_option("--interval-ms", given.interval_ms, "The pause between two samples of the cluster")
      ->check(CLI::Range(std::int64_t{50}, std::int64_t{3'600'000}))
      ->capture_default_str();
}

int run_console(context in, const console_arguments& given) {
  if (!in.is_timeout_given) in.timeout_ms = console_timeout_ms;
  in.registry_url = given.registry_url;
  auto options = read_clusters(in, given);
  if (!options) return report(options.error());
  const auto served = console::serve(*std::move(options), [](const std::string& url) {
    static_cast<void>(io::write_out(fmt::format("The console is at {}\n", url)));
    static_cast<void>(io::flush_out());
    const auto parsed = http::parse_url(url);
    if (parsed && !parsed->is_https && !base::is_loopback(parsed->server.host)) {
      io::note("passwords and records cross the network unencrypted: see --tls");
    }
  });
  return served ? exit_ok : report(served.error(), "starting the console");
}

}  // namespace moldau::cli
