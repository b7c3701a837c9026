#include "connect/worker_keys.hpp"

#include <algorithm>
#include <array>
#include <optional>

#include "connect/worker_config.hpp"
#include "core/values/letter_case.hpp"

namespace moldau::connect {
namespace {

using verdict_kind = key_verdict::kind;

struct key_rule {
  /// A prefix if it ends with a dot.
  std::string_view name;
  verdict_kind what;
  std::string_view reason = {};
  /// A value that describes what the worker does anyway, and is therefore honoured.
  std::optional<std::string_view> accepted = {};

  [[nodiscard]] bool matches(std::string_view key) const {
    return name.ends_with('.') ? key.starts_with(name) : key == name;
  }
};

constexpr std::string_view one_version = "one version of each plug-in is loaded";
constexpr std::string_view prometheus_only = "metrics are served at /metrics, for Prometheus";
constexpr std::string_view fixed_session_key = "session keys are HmacSHA256 keys of 256 bits";

/// The first match counts. Other keys are honoured if they are in the worker's definition, or a client's.
constexpr key_rule worker_key_rules[] = {
    {"moldau.edition", verdict_kind::ignored, "all connectors have the same defaults now"},
    {"rest.port", verdict_kind::ignored, "listeners has replaced it"},
    {"rest.host.name", verdict_kind::ignored, "listeners has replaced it"},
    {"client.dns.lookup", verdict_kind::ignored, "all addresses of a name are tried", "use_all_dns_ips"},
    {"consumer.enable.auto.commit", verdict_kind::ignored, "the worker commits what a sink has written", "false"},
    {"key.converter.plugin.version", verdict_kind::ignored, one_version},
    {"value.converter.plugin.version", verdict_kind::ignored, one_version},
    {"header.converter.plugin.version", verdict_kind::ignored, one_version},
    {"plugin.discovery", verdict_kind::ignored, "plug-ins are the shared libraries in plugin.path", "service_load"},
    {"metric.reporters", verdict_kind::ignored, prometheus_only, ""},
    {"metrics.", verdict_kind::ignored, prometheus_only},
    {"inter.worker.key.generation.algorithm", verdict_kind::ignored, fixed_session_key, "HmacSHA256"},
    {"inter.worker.key.size", verdict_kind::ignored, fixed_session_key, "256"},
    {"offset.flush.timeout.ms", verdict_kind::ignored, "a commit takes as long as it needs, and is retried"},
    {"worker.unsync.backoff.ms", verdict_kind::ignored, "a worker that is behind rejoins when it has caught up"},
    {"key.converter.", verdict_kind::honoured},
    {"value.converter.", verdict_kind::honoured},
    {"header.converter.", verdict_kind::honoured},
    {"producer.", verdict_kind::honoured},
    {"consumer.", verdict_kind::honoured},
    {"admin.", verdict_kind::honoured},
    {"config.providers.", verdict_kind::honoured},
};

bool is_defined(const config_definition& keys, std::string_view name) {
  return std::ranges::find(keys, name, &config_key::name) != keys.end();
}

/// Settings of the internal topics, such as `offset.storage.segment.bytes`.
bool is_storage_setting(std::string_view name) {
  return name != "offset.storage.file.filename" &&
         (name.starts_with("config.storage.") || name.starts_with("offset.storage.") ||
          name.starts_with("status.storage."));
}

std::string lower_case_value(const properties& given, std::string_view name) {
  const auto found = given.find(name);
  return values::lower_case(found == given.end() ? "" : found->second);
}

/// The keys of TLS, SASL and REST's authentication, which count only where a connection uses them.
std::optional<key_verdict> classify_security_key(std::string_view name, std::string_view text,
                                                 const properties& given) {
  const auto has_https = [&](std::string_view property) {
    return lower_case_value(given, property).contains("https://");
  };
  const auto honoured_if = [](bool is_used, std::string_view otherwise) {
    return is_used ? key_verdict{} : key_verdict{verdict_kind::ignored, std::string(otherwise)};
  };
  const std::string protocol = lower_case_value(given, "security.protocol");
  const bool is_any_https = has_https("listeners") || has_https("admin.listeners");
  if (name == "rest.extension.classes") {
    constexpr std::string_view basic =
        "org.apache.kafka.connect.rest.basic.auth.extension.BasicAuthSecurityRestExtension";
    if (text.empty() || text == basic) return key_verdict{};
    return key_verdict{verdict_kind::refused,
                       "Java classes can't be loaded, so REST would be open without them. Only Kafka Connect's "
                       "BasicAuthSecurityRestExtension is built in"};
  }
  if (name == "ssl.client.auth") {
    if (is_any_https || text.empty() || detail::equals_without_case(text, "none")) return key_verdict{};
    return key_verdict{verdict_kind::refused, "REST has no https listener, so it can't ask for certificates"};
  }
  if (name.starts_with("listeners.https."))
    return honoured_if(has_https("listeners"), "listeners has no https address");
  if (name.starts_with("admin.listeners.https.")) {
    return honoured_if(has_https("admin.listeners"), "admin.listeners has no https address");
  }
  if (name.starts_with("ssl.")) return honoured_if(is_any_https || protocol.contains("ssl"), "no connection uses TLS");
  if (name.starts_with("sasl.")) return honoured_if(protocol.contains("sasl"), "security.protocol has no SASL");
  return std::nullopt;
}

/// The keys whose verdict depends on more than one fixed value.
std::optional<key_verdict> classify_by_value(std::string_view name, std::string_view text, const properties& given) {
  const auto is_one_of = [&](std::initializer_list<std::string_view> values) {
    return std::ranges::find(values, text) != values.end();
  };
  if (name == "rest.host.name" && !given.contains("listeners") && !is_one_of({"", "0.0.0.0", "::"})) {
    return key_verdict{verdict_kind::refused, "REST would listen on another address. Set listeners=http://HOST:PORT"};
  }
  if (name == "connector.client.config.override.policy") {
    text = override_policy_name(text);
    if (is_one_of({"All", "None", "Allowlist", "Principal"})) return key_verdict{};
    return key_verdict{verdict_kind::ignored, "this policy is unknown, so connectors may override nothing"};
  }
  if (name == "moldau.log.format") {
    return is_one_of({"text", "json"}) ? key_verdict{} : key_verdict{verdict_kind::ignored, "it must be text or json"};
  }
  if (name == "moldau.log.level") {
    if (is_one_of({"debug", "info", "warn", "error"})) return key_verdict{};
    return key_verdict{verdict_kind::ignored, "it must be debug, info, warn or error"};
  }
  return std::nullopt;
}

}  // namespace

bool is_client_property(std::string_view name) {
  constexpr std::array<std::string_view, 11> beginnings = {"sasl.",
                                                           "ssl.",
                                                           "security.",
                                                           "metadata.",
                                                           "socket.connection.setup.",
                                                           "reconnect.backoff.",
                                                           "retry.backoff.",
                                                           "receive.buffer.",
                                                           "https.ca.",
                                                           "enable.ssl.",
                                                           "enable.sasl."};
  constexpr std::array<std::string_view, 4> names = {"bootstrap.servers", "request.timeout.ms",
                                                     "connections.max.idle.ms", "send.buffer.bytes"};
  // It belongs to the REST listener.
  if (name == "ssl.client.auth") return false;
  return std::ranges::any_of(beginnings, [&](std::string_view one) { return name.starts_with(one); }) ||
         std::ranges::find(names, name) != names.end();
}

std::string_view override_policy_name(std::string_view text) {
  constexpr std::string_view package = "org.apache.kafka.connect.connector.policy.";
  constexpr std::string_view suffix = "ConnectorClientConfigOverridePolicy";
  text = detail::trim(text);
  if (text.starts_with(package)) text.remove_prefix(package.size());
  if (text.ends_with(suffix)) text.remove_suffix(suffix.size());
  return text;
}

key_verdict classify_worker_key(std::string_view name, const properties& given, const config_definition& defined) {
  const std::string_view text = detail::trim(given.find(name)->second);
  if (auto verdict = classify_by_value(name, text, given)) return *std::move(verdict);
  if (auto verdict = classify_security_key(name, text, given)) return *std::move(verdict);
  for (const key_rule& rule : worker_key_rules) {
    if (!rule.matches(name)) continue;
    if (rule.accepted && detail::equals_without_case(*rule.accepted, text)) return {};
    return {rule.what, std::string(rule.reason)};
  }
  const bool is_distributed = is_defined(defined, "group.id");
  if (is_defined(defined, name) || is_client_property(name) || (is_distributed && is_storage_setting(name))) return {};
  if (is_defined(worker_config::definition(!is_distributed), name) || is_storage_setting(name)) {
    return {verdict_kind::ignored, is_distributed ? "it is for standalone workers" : "it is for distributed workers"};
  }
  return {verdict_kind::unknown, "there is no such worker property"};
}

}  // namespace moldau::connect
