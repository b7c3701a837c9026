#include "server/broker/authentication/security_changes.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <string>
#include <utility>
#include <vector>

#include "core/config/listener_override.hpp"
#include "core/config/listener_security.hpp"
#include "core/config/text.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/authentication/authenticator.hpp"
#include "server/broker/authentication/limit_lockout.hpp"
#include "server/broker/authentication/lockout_check.hpp"
#include "server/broker/authentication/node_security.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/node_listeners.hpp"
#include "server/broker/shard.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {
namespace {

bool is_security_change(const property_change& change) {
  const std::string_view base = config::listener_override_base(change.name);
  const std::string_view name = base.empty() ? change.name : base;
  return name.starts_with("sasl.") || config::is_listener_security_property(name);
}

bool is_removal(const property_change& change) {
  return change.operation == metadata::config_operation::remove;
}

bool is_listener_change(const property_change& change) {
  return config::is_listener_set_property(change.name);
}

const metadata::broker_registration* find_broker_named(const metadata::image& image, std::string_view node) {
  std::int32_t id = -1;
  std::from_chars(node.data(), node.data() + node.size(), id);
  return id >= 0 ? image.find_broker(broker_id(id)) : nullptr;
}

void apply_config_change(config::settings& to, const property_change& change) {
  const metadata::config_operation operation = change.operation;
  const std::string name(change.name);
  const std::string_view value = change.value;
  if (operation == metadata::config_operation::remove) {
    to.erase(name);
  } else if (operation == metadata::config_operation::set) {
    to[name] = value;
  } else {
    const config::definition* known = config::find_broker_definition(name);
    const auto present = to.emplace(name, known != nullptr ? known->default_value.value_or("") : "").first;
    std::vector<std::string> items = config::split_list(present->second);
    for (const std::string& item : config::split_list(value)) {
      std::erase(items, item);
      if (operation == metadata::config_operation::append) items.push_back(item);
    }
    present->second = fmt::format("{}", fmt::join(items, ","));
  }
}

/// For another broker, this node's file stands in for that broker's.
rt::task<result<void>> check_limit_changes(shard& at, request& what, std::string_view node,
                                           const std::vector<property_change>& changes) {
  constexpr auto of_broker = metadata::config_resource_type::broker;
  config::settings cluster_wide = at.image().config_of(of_broker, "");
  config::settings own =
      at.image().config_of(of_broker, node.empty() ? std::to_string(at.owner().id().value()) : std::string(node));
  config::broker_config present = at.config();
  static_cast<void>(present.apply_dynamic(cluster_wide, own));
  for (const property_change& change : changes) apply_config_change(node.empty() ? cluster_wide : own, change);
  config::broker_config next = present;
  // The controller refuses the values that are left out.
  static_cast<void>(next.apply_dynamic(cluster_wide, own));
  if (!has_zero_connection_limit(next, *what.peer)) co_return result<void>();
  MOLDAU_CO_TRY(
      authorize_configs(at, what, metadata::acl_operation::alter_configs, static_cast<std::int8_t>(of_broker), node));
  co_return co_await check_connection_limits(at, *what.peer, present, next);
}

}  // namespace

rt::task<result<void>> check_security_changes(shard& at, request& what, std::string_view node,
                                              const std::vector<property_change>& changes) {
  constexpr auto of_broker = metadata::config_resource_type::broker;
  const std::string own_id = std::to_string(at.owner().id().value());
  const auto is_limit = [](const property_change& one) { return one.name.contains("max.connections"); };
  if (!what.peer->is_forwarded && std::ranges::any_of(changes, is_limit)) {
    MOLDAU_CO_TRY(co_await check_limit_changes(at, what, node, changes));
  }
  if (node != own_id) {
    // Removals stay possible: they repair a broker that no client can reach.
    const auto sets_listeners = [](const property_change& one) { return is_listener_change(one) && !is_removal(one); };
    if (!what.peer->is_forwarded && std::ranges::any_of(changes, sets_listeners) && !node.empty()) {
      co_return fail(errc::invalid_request,
                     fmt::format("Only broker {:.20} can test its listeners: send the request there.", node));
    }
    const auto is_new_value = [](const property_change& one) { return is_security_change(one) && !is_removal(one); };
    const metadata::broker_registration* const other = find_broker_named(at.image(), node);
    // A controller can repair a broker that is down.
    if (what.peer->is_forwarded || other == nullptr || (what.peer->controller && other->fenced) ||
        std::ranges::none_of(changes, is_new_value)) {
      co_return result<void>();
    }
    co_return fail(
        errc::invalid_request,
        fmt::format("Only broker {:.20} can test its TLS and SASL properties: send the request there.", node));
  }
  config::settings dynamic = at.image().config_of(of_broker, own_id);
  for (const property_change& change : changes) apply_config_change(dynamic, change);
  config::broker_config proposed = at.config();
  const std::vector<config::mistake> left_out = proposed.apply_dynamic(at.image().config_of(of_broker, ""), dynamic);
  const bool changes_listeners = std::ranges::any_of(changes, is_listener_change);
  std::string refusal;
  // The controller refuses the other values that are left out.
  for (const config::mistake& one : left_out) {
    if (refusal.empty() && changes_listeners && config::is_listener_set_property(one.name)) refusal = one.message;
  }
  for (const property_change& one : changes) {
    if (refusal.empty() && !is_removal(one)) refusal = config::misplaced_security_property(proposed, one.name);
    if (refusal.empty() && !is_removal(one) && is_security_change(one) &&
        proposed.boolean("moldau.security.ignore.dynamic")) {
      refusal = "TLS and SASL properties can only be deleted while the file sets moldau.security.ignore.dynamic.";
    }
  }
  if (refusal.empty() && !changes_listeners && std::ranges::none_of(changes, is_security_change)) {
    co_return result<void>();
  }
  // First, because the outcome tells which listeners, ports and files exist.
  MOLDAU_CO_TRY(
      authorize_configs(at, what, metadata::acl_operation::alter_configs, static_cast<std::int8_t>(of_broker), own_id));
  if (!refusal.empty()) co_return fail(errc::invalid_request, std::move(refusal));

  const peer_info& caller = *what.peer;
  const client_credentials credentials = caller.login != nullptr ? caller.login->credentials() : client_credentials();
  const node_security::change_check keeps_logins = [&](std::string_view listener, const loaded_listener& present,
                                                       const loaded_listener& next) {
    return check_lockout(at.control(), {listener, present, next, caller, credentials});
  };
  auto outcome = co_await at.world().call_on(0, [&]() -> rt::task<result<void>> {
    if (changes_listeners) MOLDAU_CO_TRY(at.control().ports().open().check(proposed));
    co_return co_await at.owner().security().check(std::move(proposed), keeps_logins);
  });
  if (!outcome) outcome.error().code = errc::invalid_request;
  co_return outcome;
}

}  // namespace moldau::broker
