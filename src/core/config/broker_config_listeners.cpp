// The listeners of a broker whose `listeners` or `listener.security.protocol.map` is set at run time.
//
// A stored value may stop fitting when the file is edited. Then only its unusable entries are left out: falling back to
// the file's whole list would reopen listeners that were removed on purpose.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/config/broker_config_builder.hpp"
#include "core/config/listener_security.hpp"
#include "core/config/text.hpp"

namespace moldau::config {
namespace {

constexpr std::string_view protocol_map_property = "listener.security.protocol.map";

const endpoint* find_endpoint(const std::vector<endpoint>& endpoints, std::string_view listener) {
  const auto found = std::ranges::find(endpoints, listener, &endpoint::listener);
  return found == endpoints.end() ? nullptr : &*found;
}

/// A login counts for more than TLS, which by itself may admit anybody.
bool is_weaker_protocol(security_protocol one, security_protocol than) {
  return std::pair(uses_sasl(one), uses_tls(one)) < std::pair(uses_sasl(than), uses_tls(than));
}

}  // namespace

std::vector<mistake> broker_config_builder::derive_dynamic_listeners(broker_config& config) {
  broker_config_builder builder;
  broker_config& derived = builder.out;
  derived.static_ = config.static_;
  derived.compute_effective();
  builder.derive();
  const settings& dynamic = config.dynamic_broker_;
  if (const auto map = dynamic.find(protocol_map_property); map != dynamic.end()) {
    builder.override_protocols(map->second);
  }
  builder.override_listeners(config.list("listeners"));
  builder.advertise_overridden_listeners();
  config.protocols_ = std::move(derived.protocols_);
  config.broker_listeners_ = std::move(derived.broker_listeners_);
  config.advertised_listeners_ = std::move(derived.advertised_listeners_);
  for (mistake& one : builder.errors) one.line = 0;
  return std::move(builder.errors);
}

bool broker_config_builder::is_listener_between_nodes(std::string_view listener) const {
  return listener == out.inter_broker_listener_ ||
         std::ranges::any_of(out.list("controller.listener.names"),
                             [&](const std::string& name) { return equal_ignoring_case(name, listener); });
}

void broker_config_builder::override_protocols(std::string_view text) {
  // A map that doesn't parse has been left out of the dynamic layer.
  protocol_map next = parse_protocol_map(text).value();
  for (const auto& [listener, protocol] : out.protocols_) {
    if (!is_listener_between_nodes(listener)) continue;
    const auto [entry, is_missing] = next.emplace(listener, protocol);
    if (!is_missing && entry->second == protocol) continue;
    entry->second = protocol;
    wrong(protocol_map_property,
          fmt::format("{} must keep {}:{}, because the nodes use that listener among themselves.",
                      protocol_map_property, listener, name(protocol)));
  }
  // The stored map may be older than the file, whose listeners may have been added or secured since.
  for (const endpoint& of_file : out.broker_listeners_) {
    security_protocol& stored = next.emplace(of_file.listener, of_file.protocol).first->second;
    if (!is_weaker_protocol(stored, of_file.protocol)) continue;
    wrong(protocol_map_property,
          fmt::format("{} can't lower {} to {}, because the file has {}. Correct or delete the dynamic value.",
                      protocol_map_property, of_file.listener, name(stored), name(of_file.protocol)));
    stored = of_file.protocol;
  }
  out.protocols_ = std::move(next);
}

void broker_config_builder::override_listeners(const std::vector<std::string>& entries) {
  const auto refuse = [&](std::string_view why) { wrong("listeners", fmt::format("listeners: {}", why)); };
  std::vector<endpoint> wanted;
  for (const std::string& entry : entries) {
    auto parsed = parse_endpoint(entry, out.protocols_);
    if (!parsed) {
      refuse(parsed.error().message);
    } else if (find_endpoint(wanted, parsed->listener) != nullptr) {
      refuse(fmt::format("Each listener needs a name of its own: {} is used twice.", parsed->listener));
    } else {
      wanted.push_back(*std::move(parsed));
    }
  }
  for (const auto* of_file : {&out.broker_listeners_, &out.controller_listeners_}) {
    for (const endpoint& fixed : *of_file) {
      if (!is_listener_between_nodes(fixed.listener) || std::erase(wanted, fixed) > 0) continue;
      std::erase_if(wanted, [&](const endpoint& one) { return one.listener == fixed.listener; });
      refuse(
          fmt::format("{} must stay as it is in the file, because the nodes use it among themselves.", fixed.listener));
    }
  }
  std::erase_if(out.broker_listeners_, [&](const endpoint& one) { return !is_listener_between_nodes(one.listener); });
  for (endpoint& one : wanted) {
    if (!out.broker_role_) {
      refuse(fmt::format("{} can't be added, because this node is only a controller.", one.listener));
    } else if (is_listener_between_nodes(one.listener)) {
      refuse(fmt::format("{} is for controllers, and this node is only a broker.", one.listener));
    } else {
      out.broker_listeners_.push_back(std::move(one));
    }
  }
}

void broker_config_builder::advertise_overridden_listeners() {
  if (out.is_null("advertised.listeners")) out.advertised_listeners_.clear();
  const std::vector<endpoint> of_file = std::exchange(out.advertised_listeners_, {});
  for (const endpoint& told : of_file) {
    if (find_endpoint(out.broker_listeners_, told.listener) != nullptr) continue;
    wrong("listeners",
          fmt::format("listeners: {} is missing, but the file has it in advertised.listeners.", told.listener));
  }
  for (const endpoint& bound : out.broker_listeners_) {
    const endpoint* told = find_endpoint(of_file, bound.listener);
    endpoint& advertised = out.advertised_listeners_.emplace_back(told != nullptr ? *told : bound);
    advertised.protocol = bound.protocol;
    // Clients can't connect to a wildcard address. An empty host stands for this machine's name.
    if (advertised.host == "0.0.0.0" || advertised.host == "::") advertised.host.clear();
  }
}

}  // namespace moldau::config
