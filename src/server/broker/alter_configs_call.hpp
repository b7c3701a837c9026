#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/config/broker_config.hpp"
#include "core/config/text.hpp"
#include "server/broker/access/config_changes.hpp"
#include "server/broker/authentication/security_changes.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/forwarding.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"
#include "server/metadata/image.hpp"
#include "server/metadata/resource_config.hpp"

// The steps that AlterConfigs and IncrementalAlterConfigs share, so that neither skips a check.

namespace moldau::broker {

[[nodiscard]] inline bool adds_cordons(const property_change& change) {
  return change.name == "cordoned.log.dirs" && (change.operation == metadata::config_operation::set ||
                                                change.operation == metadata::config_operation::append);
}

/// Refuses to cordon a directory that this node doesn't have. The controller doesn't know other nodes' `log.dirs`.
[[nodiscard]] inline result<void> check_cordoned_directories(shard& at, request& what, std::string_view node,
                                                             const std::vector<property_change>& changes) {
  if (node != std::to_string(at.owner().id().value())) return {};
  for (const property_change& change : changes) {
    if (!adds_cordons(change)) continue;
    config::broker_config proposed = at.config();
    const auto wrong = proposed.apply_dynamic({}, {{std::string(change.name), std::string(change.value)}});
    if (wrong.empty()) continue;
    // The refusal tells which directories exist.
    MOLDAU_TRY(authorize_configs(at, what, metadata::acl_operation::alter_configs,
                                 static_cast<std::int8_t>(metadata::config_resource_type::broker), node));
    return fail(errc::invalid_request, wrong.front().message);
  }
  return {};
}

/// A request that comes straight to the controller has skipped the broker's check of the directories. So it may only
/// lift cordons, which also works while that broker is down.
[[nodiscard]] inline result<void> check_cordons_at_controller(shard& at, request& what, std::string_view node,
                                                              const config::settings& present,
                                                              const std::vector<property_change>& changes) {
  if (!what.peer->controller || what.peer->is_forwarded) return {};
  const auto found = present.find("cordoned.log.dirs");
  const auto cordoned = config::split_list(found == present.end() ? std::string_view() : found->second);
  const auto is_cordoned = [&](const auto& directory) { return std::ranges::count(cordoned, directory) > 0; };
  for (const property_change& change : changes) {
    if (!adds_cordons(change) || std::ranges::all_of(config::split_list(change.value), is_cordoned)) continue;
    // The refusal tells which directories are cordoned.
    MOLDAU_TRY(authorize_configs(at, what, metadata::acl_operation::alter_configs,
                                 static_cast<std::int8_t>(metadata::config_resource_type::broker), node));
    return fail(errc::invalid_config,
                "A controller can only remove directories from cordoned.log.dirs. To add one, connect to a broker.");
  }
  return {};
}

/// The changes that a request's resource makes to a broker's `present` properties. They view both arguments.
template <typename Resource>
[[nodiscard]] std::vector<property_change> property_changes_of(const Resource& resource,
                                                               const config::settings& present) {
  std::vector<property_change> out;
  if constexpr (!requires { resource.configs.front().config_operation; }) {
    // AlterConfigs replaces the whole set.
    for (const auto& [name, value] : present) {
      out.push_back({.name = name, .operation = metadata::config_operation::remove});
    }
  }
  for (const auto& one : resource.configs) {
    out.push_back({.name = one.name, .value = one.value.value_or("")});
    if constexpr (requires { one.config_operation; }) {
      out.back().operation = static_cast<metadata::config_operation>(one.config_operation);
    }
  }
  return out;
}

/// Makes the checks that only this node can make, and passes the remaining resources to the controller. `own` holds
/// the results that this node has for the request so far.
template <typename Request, typename Response>
rt::task<answer> check_and_alter_configs(shard& at, request& what, Request& message, Response& own) {
  constexpr auto of_broker = metadata::config_resource_type::broker;
  // A repeated resource isn't tested again. The controller refuses both, unless the first one is refused here.
  std::set<std::string_view> checked;
  std::set<std::string_view> refused;
  for (const auto& resource : message.resources) {
    const std::string_view node = resource.resource_name;
    if (resource.resource_type != static_cast<std::int8_t>(of_broker)) continue;
    result<void> outcome;
    if (checked.insert(node).second) {
      const config::settings present = at.image().config_of(of_broker, node);
      const std::vector<property_change> changes = property_changes_of(resource, present);
      outcome = check_cordoned_directories(at, what, node, changes);
      if (outcome) outcome = check_cordons_at_controller(at, what, node, present, changes);
      if (outcome) outcome = co_await check_security_changes(at, what, node, changes);
    } else if (refused.contains(node)) {
      outcome = fail(errc::invalid_request, "Each resource must appear at most once.");
    }
    if (outcome) continue;
    refused.insert(node);
    add_config_result(own, what, resource, outcome);
  }
  std::erase_if(message.resources, [&](const auto& one) {
    return one.resource_type == static_cast<std::int8_t>(of_broker) && refused.contains(one.resource_name);
  });
  if (message.resources.empty()) co_return answer_with(at, what, encode_response(what, own));

  const auto add_own = [&](Response& out) {
    out.responses.insert(out.responses.begin(), own.responses.begin(), own.responses.end());
  };
  if (what.peer->controller) {
    remove_denied_resources(at, what, message, own);
    co_return co_await answer_by_controller(at, what, message, add_own);
  }
  auto done = co_await forward_message<Response>(at, what, message, what.api_version);
  if (!done) co_return answer_forwarded(at, what, std::unexpected<error>(done.error()));
  add_own(done->message);
  co_return answer_with(at, what, encode_response(what, done->message));
}

}  // namespace moldau::broker
