#include "config.hpp"

#include <algorithm>
#include <utility>

#include "core/real_world/posix_file_system.hpp"

namespace moldau::connectors::mqtt {
namespace {

using connect::config_definition;
using connect::config_type;
using connect::importance;

constexpr std::string_view trust_store_key = "mqtt.ssl.trust.store.path";
constexpr std::string_view key_store_key = "mqtt.ssl.key.store.path";

std::string check_uris(std::string_view text) {
  const std::vector<std::string> uris = connect::detail::split(text);
  for (const std::string& uri : uris) {
    if (const auto parsed = parse_server_uri(uri); !parsed) return parsed.error().message;
  }
  return uris.empty() ? "Name at least one server" : "";
}

std::string check_filters(std::string_view text) {
  const std::vector<std::string> filters = connect::detail::split(text);
  for (const std::string& filter : filters) {
    const std::string why = check_topic_filter(filter);
    if (!why.empty()) return std::string("'").append(filter).append("' is no topic filter: ").append(why);
  }
  return filters.empty() ? "Name at least one topic filter" : "";
}

std::string check_length(std::string_view text) {
  return text.size() < string_bytes_max - 16 ? "" : "It is too long for MQTT";
}

config_definition client_definition() {
  return {
      {.name = "mqtt.server.uri",
       .type = config_type::list,
       .is_required = true,
       .importance = importance::high,
       .doc = "The server, as tcp://HOST:PORT or ssl://HOST:PORT. Several are tried in their order"},
      {.name = "mqtt.version", .default_value = "3.1.1", .doc = "The protocol's version", .choices = {"3.1.1", "5"}},
      {.name = "mqtt.qos",
       .type = config_type::int32,
       .default_value = "1",
       .importance = importance::high,
       .doc = "The quality of service. With 0, a lost connection can lose messages",
       .least = 0,
       .most = 2},
      {.name = "mqtt.username", .doc = "The user name", .check = check_length},
      {.name = "mqtt.password", .type = config_type::password, .doc = "The password", .check = check_length},
      {.name = "mqtt.client.id",
       .doc = "The client id, which must be unique on the server. Default: moldau- and the connector's name. A sink's "
              "further tasks append their number",
       .check = check_length},
      {.name = "mqtt.connect.timeout.seconds",
       .type = config_type::int32,
       .default_value = "30",
       .doc = "The timeout for connecting, and for each of the server's responses",
       .least = 1},
      {.name = "mqtt.keepalive.interval.seconds",
       .type = config_type::int32,
       .default_value = "60",
       .doc = "The keep-alive interval; 0 turns it off",
       .least = 0,
       .most = 65535},
      {.name = "max.retry.time.ms",
       .type = config_type::int64,
       .doc = "The task fails if the server is unusable for this long. Without it, the task keeps retrying",
       .least = 0},
      {.name = std::string(trust_store_key),
       .doc = "Trusted certificates, in a JKS, PKCS12 or PEM file. Without it, the system's are trusted"},
      {.name = "mqtt.ssl.trust.store.password", .type = config_type::password, .doc = "The trust store's password"},
      {.name = std::string(key_store_key), .doc = "The client's key and certificate, in a JKS, PKCS12 or PEM file"},
      {.name = "mqtt.ssl.key.store.password", .type = config_type::password, .doc = "The key store's password"},
      {.name = "mqtt.ssl.key.password",
       .type = config_type::password,
       .doc = "The key's password, if it isn't the key store's"}};
}

result<std::shared_ptr<const security::tls::context>> load_tls(const connect::settings& with) {
  real_world::posix_file_system files;
  return security::tls::context::load(files,
                                      {.keystore_location = std::string(with.text(key_store_key)),
                                       .keystore_password = std::string(with.text("mqtt.ssl.key.store.password")),
                                       .key_password = std::string(with.text("mqtt.ssl.key.password")),
                                       .truststore_location = std::string(with.text(trust_store_key)),
                                       .truststore_password = std::string(with.text("mqtt.ssl.trust.store.password"))},
                                      security::tls::side::client);
}

}  // namespace

result<server_address> parse_server_uri(std::string_view uri) {
  const auto refuse = [](const char* why) { return fail(errc::invalid_config, why); };
  const std::size_t scheme_end = uri.find("://");
  const std::string_view scheme = scheme_end == std::string_view::npos ? "" : uri.substr(0, scheme_end);
  if (scheme == "ws" || scheme == "wss") return refuse("MQTT over WebSocket isn't supported; use tcp:// or ssl://");
  const bool uses_tls = scheme == "ssl" || scheme == "tls" || scheme == "mqtts";
  if (!uses_tls && scheme != "tcp" && scheme != "mqtt") return refuse("A server's URI begins with tcp:// or ssl://");
  std::string_view host = uri.substr(scheme_end + 3);
  if (host.contains('@')) return refuse("Put the login into mqtt.username and mqtt.password, not into the URI");
  if (host.ends_with('/')) host.remove_suffix(1);
  if (host.find_first_of("/?# ") != std::string_view::npos) return refuse("A server's URI has only a host and a port");

  std::string_view port = uses_tls ? "8883" : "1883";
  if (const std::size_t colon = host.rfind(':'); colon != std::string_view::npos && !host.ends_with(']')) {
    port = host.substr(colon + 1);
    host = host.substr(0, colon);
  }
  const std::uint16_t number = connect::detail::parse<std::uint16_t>(port).value_or(0);
  if (number == 0) return refuse("A server's port is a number from 1 to 65535");
  if (host.starts_with('[') && host.ends_with(']')) {
    host = host.substr(1, host.size() - 2);
  } else if (host.contains(':')) {
    return refuse("Put an IPv6 address into brackets");
  }
  // OpenSSL would take a leading dot for "any subdomain".
  if (host.empty() || host.starts_with('.')) return refuse("A server's URI needs a host");
  return server_address{.host = std::string(host), .port = std::to_string(number), .uses_tls = uses_tls};
}

result<client_options> client_options::from(const connect::settings& with) {
  const std::string_view id = with.text("mqtt.client.id");
  client_options out{
      .servers = {},
      .login = {.version = connect::detail::trim(with.text("mqtt.version")) == "5" ? protocol::v5 : protocol::v3_1_1,
                .client_id = id.empty() ? "moldau-" + std::string(with.text("name")) : std::string(id),
                .user = std::string(with.text("mqtt.username")),
                .password = std::string(with.text("mqtt.password")),
                .has_clean_session = with.flag("mqtt.clean.session.enabled"),
                .keep_alive_seconds = static_cast<std::uint16_t>(with.integer("mqtt.keepalive.interval.seconds"))},
      .tls = nullptr,
      .timeout = std::chrono::seconds(with.integer("mqtt.connect.timeout.seconds")),
      .retry_time_max = std::nullopt,
      // A sink only receives acknowledgements.
      .packet_bytes_max =
          static_cast<std::size_t>(std::max<std::int64_t>(with.integer("mqtt.max.packet.bytes"), 65536)),
      .qos = static_cast<int>(with.integer("mqtt.qos"))};
  if (with.has("max.retry.time.ms")) out.retry_time_max = std::chrono::milliseconds(with.integer("max.retry.time.ms"));
  for (const std::string& uri : with.list("mqtt.server.uri")) {
    MOLDAU_TRY_ASSIGN(server_address server, parse_server_uri(uri));
    out.servers.push_back(std::move(server));
  }
  if (std::ranges::any_of(out.servers, &server_address::uses_tls)) {
    MOLDAU_TRY_ASSIGN(out.tls, load_tls(with));
  }
  return out;
}

config_definition source_definition() {
  config_definition out = {
      {.name = "mqtt.topics",
       .type = config_type::list,
       .is_required = true,
       .importance = importance::high,
       .doc = "The topic filters to subscribe to, with MQTT's wildcards + and #",
       .check = check_filters},
      {.name = "kafka.topic",
       .default_value = "mqtt",
       .importance = importance::high,
       .doc = "The topic that gets all messages",
       .check = [](std::string_view text) { return connect::detail::trim(text).empty() ? "Name a topic" : ""; }},
      {.name = "mqtt.clean.session.enabled",
       .type = config_type::boolean,
       .default_value = "false",
       .doc = "With true, the server drops the messages that arrive while the task isn't connected"},
      {.name = "mqtt.max.packet.bytes",
       .type = config_type::int32,
       .default_value = "16777216",
       .doc = "A larger message fails the task, and stays on the server",
       .least = 65536}};
  std::ranges::move(client_definition(), std::back_inserter(out));
  return out;
}

config_definition sink_definition() {
  config_definition out = client_definition();
  out.push_back({.name = "mqtt.retained.enabled",
                 .type = config_type::boolean,
                 .default_value = "true",
                 .doc = "Whether the server keeps each topic's last message for later subscribers"});
  return out;
}

std::vector<connect::config_mistake> check_client(const connect::settings& with) {
  // Not a check of the key, whose message would repeat a URI with a password.
  if (std::string why = check_uris(with.text("mqtt.server.uri")); !why.empty() && with.has("mqtt.server.uri")) {
    return {{"mqtt.server.uri", std::move(why)}};
  }
  const std::string store(with.text(key_store_key).empty() ? trust_store_key : key_store_key);
  const auto options = client_options::from(with);
  if (!options) return {{store, options.error().message}};
  std::vector<connect::config_mistake> out;
  if (!with.text(store).empty() && !std::ranges::all_of(options->servers, &server_address::uses_tls)) {
    out.push_back({"mqtt.server.uri", store + " is set, but a tcp:// server is used without TLS. Write ssl://"});
  }
  const login& given = options->login;
  if (given.user.empty() && !given.password.empty() && given.version == protocol::v3_1_1) {
    out.push_back({"mqtt.username", "MQTT 3.1.1 takes a password only with a user name"});
  }
  return out;
}

std::vector<connect::config_mistake> check_source(const connect::settings& with) {
  std::vector<connect::config_mistake> out = check_client(with);
  if (connect::detail::equals_without_case(connect::detail::trim(with.text("transaction.boundary")), "interval")) {
    out.push_back({"transaction.boundary",
                   "Use poll. Messages are acknowledged after their commit, and the MQTT server sends only a few until "
                   "then, so its queue would overflow"});
  }
  return out;
}

}  // namespace moldau::connectors::mqtt
