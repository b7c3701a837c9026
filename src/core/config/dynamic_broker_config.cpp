#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string_view>
#include <vector>

#include "core/config/broker_config.hpp"
#include "core/config/listener_override.hpp"
#include "core/config/text.hpp"
#include "core/config/topic_rules.hpp"

namespace moldau::config {
namespace {

// What Kafka takes only for one listener at a time: keys and trusted certificates.
bool is_listener_secret(std::string_view name) {
  return name.starts_with("ssl.keystore.") || name.starts_with("ssl.truststore.") || name == "ssl.key.password";
}

std::unexpected<error> refuse(std::string_view why, const std::vector<std::string_view>& names) {
  return fail(errc::invalid_config, fmt::format("{}: [{}]", why, fmt::join(names, ", ")));
}

/// A reference would become the password itself, and a misspelt name might have required certificates.
result<void> check_dynamic_security_property(std::string_view name, std::string_view text) {
  const std::string_view overridden = split_listener_override(name).base;
  const std::string_view base = overridden.empty() ? name : overridden;
  if (!base.starts_with("ssl.") && !base.starts_with("sasl.")) return {};
  if (find_broker_definition(base) == nullptr) {
    return fail(errc::invalid_config, fmt::format("{} isn't a known security property.", name));
  }
  if (text.contains("${") && base != "ssl.principal.mapping.rules") {
    return fail(errc::invalid_config,
                fmt::format("{} holds a ${{...}} reference, which is resolved only in the node's file.", name));
  }
  return {};
}

}  // namespace

bool is_sasl_mechanism(std::string_view name) {
  constexpr std::array<std::string_view, 5> known{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI"};
  return std::ranges::any_of(known, [&](std::string_view one) { return equal_ignoring_case(one, name); });
}

listener_override split_listener_override(std::string_view name) {
  constexpr std::string_view prefix = "listener.name.";
  if (!name.starts_with(prefix)) return {};
  const auto dot = name.find('.', prefix.size());
  if (dot == std::string_view::npos) return {};
  const std::string_view listener = name.substr(prefix.size(), dot - prefix.size());
  const std::string_view rest = name.substr(dot + 1);
  // These may follow any mechanism, also one of a plug-in.
  for (const std::string_view known : {".sasl.jaas.config", ".sasl.login.callback.handler.class", ".sasl.login.class",
                                       ".sasl.server.callback.handler.class", ".connections.max.reauth.ms"}) {
    if (rest.ends_with(known)) return {listener, rest.substr(0, rest.size() - known.size()), known.substr(1)};
  }
  const std::string_view first = rest.substr(0, rest.find('.'));
  if (first != rest && is_sasl_mechanism(first)) return {listener, first, rest.substr(first.size() + 1)};
  return {listener, {}, rest};
}

result<void> validate_dynamic_broker_config(const settings& proposed, bool per_broker) {
  std::vector<std::string_view> fixed;
  std::vector<std::string_view> without_listener;
  std::vector<std::string_view> needs_broker;
  for (const auto& [name, text] : proposed) {
    if (!listener_override_base(name).empty()) {
      needs_broker.push_back(name);
      continue;
    }
    const definition* def = find_broker_definition(name);
    if (def == nullptr) continue;
    if (def->update == update_mode::read_only) fixed.push_back(name);
    if (def->update == update_mode::per_broker) needs_broker.push_back(name);
    if (is_listener_secret(name)) without_listener.push_back(name);
  }
  if (!fixed.empty()) return refuse("Cannot update these configs dynamically", fixed);
  if (!without_listener.empty()) {
    return refuse("These security configs can be dynamically updated only per-listener using the listener prefix",
                  without_listener);
  }
  for (const auto& [name, text] : proposed) {
    MOLDAU_TRY(check_dynamic_security_property(name, text));
    if (name.starts_with(topic_rules_prefix) && (per_broker || find_broker_definition(name) == nullptr)) {
      return fail(errc::invalid_config,
                  per_broker ? fmt::format("{} applies to the whole cluster: set it without a broker id.", name)
                             : fmt::format("There is no rule named {}.", name));
    }
    const std::string_view base = listener_override_base(name);
    const definition* def = find_broker_definition(base.empty() ? std::string_view(name) : base);
    if (def == nullptr) def = find_dynamic_only_definition(name);
    if (def == nullptr) continue;  // Kafka stores names it doesn't know, for plug-ins.
    MOLDAU_TRY_ASSIGN(const value parsed, parse_value(*def, text));
    if (def->state == support::refused && parsed != default_of(*def)) {
      return fail(errc::invalid_config,
                  fmt::format("{} restricts access, but moldau doesn't enforce it yet.", def->name));
    }
    if (is_listener_limit(def->name) && parsed == value(std::int64_t{0})) {
      return fail(errc::invalid_config, fmt::format("{} can't be 0: nobody could connect to change it again.", name));
    }
  }
  if (!per_broker && !needs_broker.empty()) {
    return refuse("Cannot update these configs at default cluster level, broker id must be specified", needs_broker);
  }
  if (const auto map = proposed.find("listener.security.protocol.map"); map != proposed.end()) {
    const auto parsed = parse_protocol_map(map->second);
    if (!parsed) return fail(errc::invalid_config, fmt::format("{}: {}", map->first, parsed.error().message));
  }
  return {};
}

}  // namespace moldau::config
