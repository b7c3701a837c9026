#include "core/config/listener_security.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>

#include "core/config/broker_config_builder.hpp"
#include "core/config/listener_override.hpp"
#include "core/config/text.hpp"
#include "core/config/users_file.hpp"

namespace moldau::config {
namespace {

/// Docker images of Kafka leave these in the file, beside the properties that they derive from them.
constexpr std::array<std::string_view, 5> docker_leftovers{"ssl.keystore.filename", "ssl.keystore.credentials",
                                                           "ssl.key.credentials", "ssl.truststore.filename",
                                                           "ssl.truststore.credentials"};

bool any_listener(const protocol_map& listeners, bool (*uses)(security_protocol)) {
  return std::ranges::any_of(listeners, [&](const auto& one) { return uses(one.second); });
}

/// Whether the name looks like one of the TLS or login properties of an HTTP port.
bool is_for_http_security(std::string_view name) {
  return name.starts_with("moldau.") && (name.contains(".ssl.") || name.contains(".acl") || name.contains(".anonym") ||
                                         (name.contains(".user") && name.contains(".file")));
}

/// "SSL_CLIENT_AUTH" of "ssl.client.auth".
std::string variable_suffix(std::string_view property) {
  std::string out = upper_case(property);
  std::ranges::replace(out, '.', '_');
  return out;
}

}  // namespace

bool is_listener_security_property(std::string_view name) {
  if (name.starts_with("sasl.mechanism.")) return false;
  return name.starts_with("ssl.") || name.starts_with("sasl.") || name == "connections.max.reauth.ms";
}

std::string misplaced_security_property(const broker_config& config, std::string_view name) {
  if (!name.starts_with("listener") || find_broker_definition(name) != nullptr) return {};
  const auto is_known = [](std::string_view base) {
    return is_listener_security_property(base) && find_broker_definition(base) != nullptr;
  };
  const listener_override parts = split_listener_override(name);
  if (is_known(parts.base)) {
    if (config.listener_protocols().contains(upper_case(parts.listener))) return {};
    return fmt::format("{:.200} would have no effect: there is no listener {:.200}. Correct or remove it.", name,
                       upper_case(parts.listener));
  }
  for (auto dot = name.find('.'); dot != std::string_view::npos; dot = name.find('.', dot + 1)) {
    const std::string_view base = name.substr(dot + 1);
    if (is_known(base))
      return fmt::format("{:.200} would have no effect: write listener.name.<listener>.{}.", name, base);
  }
  return {};
}

protocol_map listeners_in_use(const broker_config& config) {
  protocol_map out;
  for (const endpoint& one : config.broker_listeners()) out.emplace(one.listener, one.protocol);
  for (const std::string& name : config.list("controller.listener.names")) {
    const auto found = config.listener_protocols().find(upper_case(name));
    if (found != config.listener_protocols().end()) out.insert(*found);
  }
  return out;
}

settings security_settings(const broker_config& config, std::string_view listener, std::string_view mechanism) {
  const settings all = broker_config_builder::all_settings(config);
  const auto is_wanted = [](std::string_view name) {
    return is_listener_security_property(name) && find_broker_definition(name) != nullptr;
  };
  settings out;
  for (const auto& [name, text] : all) {
    if (is_wanted(name)) out.emplace(name, trimmed(text));
  }
  const auto protocol = config.listener_protocols().find(upper_case(listener));
  if (protocol != config.listener_protocols().end() && uses_sasl(protocol->second)) out.erase("ssl.client.auth");
  for (const std::string_view level : {std::string_view(), mechanism}) {
    for (const auto& [name, text] : all) {
      const listener_override parts = split_listener_override(name);
      if (is_wanted(parts.base) && equal_ignoring_case(parts.listener, listener) &&
          equal_ignoring_case(parts.mechanism, level)) {
        out.insert_or_assign(std::string(parts.base), std::string(trimmed(text)));
      }
    }
  }
  return out;
}

settings broker_config_builder::all_settings(const broker_config& config) {
  settings all = config.dynamic_broker_;
  all.insert(config.dynamic_default_.begin(), config.dynamic_default_.end());
  for (const auto& [name, setting] : config.static_) all.emplace(name, setting.text);
  return all;
}

void broker_config_builder::read_environment(const provider_sources& sources) {
  if (!sources.environment) return;
  if (const std::string path = jaas_file_in_kafka_opts(sources);
      !path.empty() && !out.static_.contains("moldau.jaas.file")) {
    set("moldau.jaas.file", path, static_origin::command_line, 0);
  }
  for (const std::string_view property : {"listener.security.protocol.map", "sasl.enabled.mechanisms",
                                          "ssl.client.auth", "ssl.keystore.location", "authorizer.class.name"}) {
    for (const std::string_view prefix : {"KAFKA_", "KAFKA_CFG_"}) {
      const std::string variable = std::string(prefix) + variable_suffix(property);
      if (out.static_.contains(property) || sources.environment(variable).value_or("").empty()) continue;
      warnings.push_back({0, std::string(property),
                          fmt::format("The environment variable {} has no effect: only the scripts of Kafka's Docker "
                                      "images read it. Set {} in the properties.",
                                      variable, property)});
    }
  }
}

void broker_config_builder::check_security() {
  check_wrapped_secrets();
  if (broken.contains("listeners") || broken.contains("listener.security.protocol.map")) return;
  const protocol_map used = listeners_in_use(out);
  const bool has_tls = any_listener(used, uses_tls);
  const bool has_sasl = any_listener(used, uses_sasl);
  for (const auto& [name, setting] : out.static_) {
    const listener_override parts = split_listener_override(name);
    const std::string_view base = parts.base.empty() ? std::string_view(name) : parts.base;
    if (std::string why = misplaced_security_property(out, name); !why.empty()) {
      // It may be meant for a listener that exists, but only if one uses TLS or SASL.
      const bool matters = name.contains(".sasl.") ? has_sasl : name.contains(".ssl.") ? has_tls : has_sasl;
      if (matters) {
        wrong(name, std::move(why));
      } else {
        warnings.push_back({setting.line, name, fmt::format("{:.200} has no effect: no listener uses it.", name)});
      }
      continue;
    }
    if (is_for_http_security(name) && find_broker_definition(name) == nullptr) {
      wrong(name, fmt::format("{} isn't a known security property: correct or remove it.", name));
    }
    if (!is_listener_security_property(base)) continue;
    const auto warn = [&](std::string_view why) {
      warnings.push_back({setting.line, name, fmt::format("{} has no effect: {}.", name, why)});
    };
    if (find_broker_definition(base) == nullptr) {
      // A misspelt one might have required certificates, or an issuer.
      const bool matters = (has_tls && base.starts_with("ssl.")) || (has_sasl && base.starts_with("sasl.oauthbearer."));
      if (matters && std::ranges::find(docker_leftovers, base) == docker_leftovers.end()) {
        wrong(name, fmt::format("{} isn't a known security property: correct or remove it.", name));
      }
    } else if (!parts.mechanism.empty() && !is_sasl_mechanism(parts.mechanism)) {
      warn(fmt::format("there is no SASL mechanism {}", upper_case(parts.mechanism)));
    } else if (!has_tls && (base == "ssl.keystore.location" || base == "ssl.keystore.key")) {
      warn("no listener has the protocol SSL or SASL_SSL");
    } else if (!has_sasl && base == "sasl.jaas.config") {
      warn("no listener has the protocol SASL_SSL or SASL_PLAINTEXT");
    }
  }
  for (const auto& [listener, protocol] : used) {
    if (protocol != security_protocol::sasl_ssl || out.string("ssl.client.auth") == "none") continue;
    if (security_settings(out, listener).contains("ssl.client.auth")) continue;
    warnings.push_back(
        {line_of("ssl.client.auth"), "ssl.client.auth",
         fmt::format("ssl.client.auth doesn't apply to the SASL_SSL listener {0}, as in Kafka: for that, "
                     "set listener.name.{0}.ssl.client.auth.",
                     listener)});
  }
  require(out.string("moldau.initial.user").empty() == out.string("moldau.initial.password").empty(),
          {"moldau.initial.user", "moldau.initial.password"},
          "Set moldau.initial.user and moldau.initial.password together.");
}

/// The further lines of a key that lacks its backslashes look like names of properties, and must not be logged as such.
void broker_config_builder::check_wrapped_secrets() {
  for (const auto& [name, setting] : out.static_) {
    if (!trimmed(setting.text).starts_with("-----BEGIN") || setting.text.contains("-----END")) continue;
    wrong(name, fmt::format("{} ends in the middle of its PEM text: end each of its lines but the last with a "
                            "backslash, or name a file instead.",
                            name));
    std::erase_if(warnings, [](const mistake& one) { return !one.name.contains('.'); });
  }
}

}  // namespace moldau::config
