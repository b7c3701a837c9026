#include "server/broker/authentication/lockout_check.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "core/rt/spawn.hpp"
#include "core/security/sasl/gssapi.hpp"
#include "core/security/tls/trial_handshake.hpp"
#include "server/broker/access/authorizer.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/lifecycle.hpp"
#include "server/broker/wiring/metadata_service.hpp"

namespace moldau::broker {
namespace {

std::unexpected<error> refuse_lockout(const listener_change& change, std::string_view whom, std::string_view why) {
  return fail(errc::invalid_config,
              fmt::format("The change would lock {} out of the listener {}: {}.", whom, change.listener, why));
}

/// The listener's addresses on the other brokers that are running, or on the other controllers.
std::vector<rt::endpoint> find_other_nodes(control_plane& node, std::string_view listener) {
  const metadata::image& image = *node.view().image;
  std::vector<rt::endpoint> out;
  const auto add = [&](broker_id id, const auto& listeners) {
    const auto found = std::ranges::find(listeners, listener, &metadata::listener::name);
    if (id != node.id() && found != listeners.end()) out.push_back({found->host, found->port});
  };
  if (listener == node.view().config->inter_broker_listener()) {
    for (const auto& [id, one] : *image.brokers) {
      if (one->active()) add(id, one->listeners);
    }
    return out;
  }
  for (const auto& [id, one] : *image.controllers) add(id, one->listeners);
  const auto leader = node.metadata().leader_endpoint();
  if (leader && std::ranges::count(out, *leader) == 0) out.push_back(*leader);
  return out;
}

/// Sets `outcome` to a refusal if this node can log in at `other` now, and then couldn't.
rt::task<void> check_login_at(rt::world& world, const listener_change& change, rt::endpoint other,
                              result<void>& outcome) {
  const auto after = co_await try_remote_login(world, other, change.next);
  if (after) co_return;
  const auto before = co_await try_remote_login(world, other, change.present);
  if (!before) co_return;
  outcome = refuse_lockout(change, "this node",
                           fmt::format("a login at {} failed: {}", other.to_string(), after.error().message));
}

rt::task<result<void>> check_remote_logins(rt::world& world, const listener_change& change,
                                           std::vector<rt::endpoint> others) {
  std::vector<result<void>> outcomes(others.size());
  // In parallel, so that the timeouts of unreachable nodes don't add up.
  rt::gate trials;
  for (std::size_t i = 0; i < others.size(); ++i) trials.spawn(check_login_at(world, change, others[i], outcomes[i]));
  co_await trials.drained();
  for (const result<void>& one : outcomes) {
    if (!one) co_return one;
  }
  co_return result<void>();
}

/// Other nodes presumably have this node's present credentials, or its file with their own dynamic SASL properties.
rt::task<result<void>> check_other_nodes(control_plane& node, const listener_change& change, std::string host) {
  rt::world& world = node.main_world();
  const cluster_view view = node.view();
  std::set<config::settings> dynamic_logins;
  const auto add = [&](broker_id id) {
    if (id == node.id()) return;
    config::settings own = view.image->config_of(metadata::config_resource_type::broker, std::to_string(id.value()));
    std::erase_if(own, [](const auto& one) { return !one.first.contains("sasl."); });
    dynamic_logins.insert(std::move(own));
  };
  for (const auto& [id, one] : *view.image->brokers) add(id);
  if (change.listener != view.config->inter_broker_listener()) {
    for (const auto& [id, one] : *view.image->controllers) add(id);
  }
  if (dynamic_logins.empty()) co_return result<void>();
  std::vector<loaded_listener> others{change.present};
  for (const config::settings& dynamic : dynamic_logins) {
    config::broker_config config = node.static_config();
    static_cast<void>(config.apply_dynamic({}, dynamic));
    const auto loaded = co_await world.offload(
        [&] { return load_listener(world.files(), config, std::string(change.listener), "salt", {}); });
    // Keytabs and tokens are each node's own.
    if (!loaded || !loaded->client_login || loaded->client_login->password.empty()) continue;
    others.emplace_back(change.present).client_login = loaded->client_login;
  }
  for (const loaded_listener& other : others) {
    const auto after = co_await try_node_login(world, *change.next.inbound, *view.image, other, host);
    if (after) continue;
    const auto before = co_await try_node_login(world, *change.present.inbound, *view.image, other, host);
    if (!before) continue;
    co_return refuse_lockout(
        change, "the other nodes",
        after.error().message + ". Keep accepting the old credentials until no node or file has them");
  }
  co_return result<void>();
}

/// Refuses protocols and cipher suites with which a client with the default settings could no longer connect.
result<void> check_handshake(rt::file_system& files, const listener_change& change) {
  namespace tls = security::tls;
  if (change.present.inbound->tls == nullptr || change.next.inbound->tls == nullptr) return {};
  tls::settings trusting;
  trusting.verify_certificate = false;
  MOLDAU_TRY_ASSIGN(const auto client, tls::context::load(files, trusting, tls::side::client));
  const auto failure_at = [&](const loaded_listener& at) {
    const auto done = tls::try_handshake(*client, *at.inbound->tls);
    // This client has no certificate, and the server asks for one only after they have agreed on the rest.
    return done || done.error().message.contains("did not return a certificate") ? "" : done.error().message;
  };
  const std::string failure = failure_at(change.next);
  if (failure.empty() || !failure_at(change.present).empty()) return {};
  return refuse_lockout(change, "clients", failure);
}

rt::task<result<void>> check_node_logins(control_plane& node, const listener_change& change) {
  rt::world& world = node.main_world();
  const cluster_view view = node.view();
  const std::vector<rt::endpoint> others = find_other_nodes(node, change.listener);
  const loaded_listener& present = change.present;
  const loaded_listener& next = change.next;
  const auto own = std::ranges::find(node.listeners(), change.listener, &advertised_listener::name);
  std::string host = own != node.listeners().end() ? own->host : "";
  // A broker has no controller's listener of its own.
  result<std::string> before = present.client_login ? present.client_login->username : "";
  result<std::string> after = next.client_login ? next.client_login->username : "";
  if (present.inbound != nullptr) before = co_await try_node_login(world, *present.inbound, *view.image, present, host);
  if (!before) {
    node.log().warn("a change of the listener {} can't be tested in full, because this node's present login fails: {}",
                    change.listener, before.error().message);
    host.clear();
    before = co_await try_node_login(world, *present.inbound, *view.image, present, host);
  }
  if (present.inbound != nullptr && before) {
    after = co_await try_node_login(world, *next.inbound, *view.image, next, host);
    if (!after) co_return refuse_lockout(change, "this node", after.error().message);
    MOLDAU_CO_TRY(co_await check_other_nodes(node, change, host));
  }
  const auto is_super_user = [&](const std::string& user) {
    return view.access != nullptr && view.access->settings().super_users.contains("User:" + user);
  };
  if (before && !after->empty() && is_super_user(*before) && !is_super_user(*after)) {
    co_return refuse_lockout(change, "this node", fmt::format("it would be User:{}, who isn't in super.users", *after));
  }
  co_return co_await check_remote_logins(world, change, others);
}

/// With its realm. The listener has GSSAPI.
std::string service_principal_of(const secure_listener& at) {
  const auto& service =
      *std::ranges::find(at.mechanisms, security::sasl::mechanism::gssapi, &mechanism_settings::mechanism)->kerberos;
  const std::string& name = service.identity.principal;
  return name.contains('@') ? name : name + "@" + service.default_realm;
}

rt::task<result<void>> check_caller_login(control_plane& node, const listener_change& change) {
  rt::world& world = node.main_world();
  const cluster_view view = node.view();
  const auto before = co_await try_client_login(world, *change.present.inbound, *view.image, change.credentials);
  if (!before) co_return result<void>();
  const auto after = co_await try_client_login(world, *change.next.inbound, *view.image, change.credentials);
  if (!after)
    co_return refuse_lockout(change, "you", after.error().message + ". Make it with a login that stays valid");
  if (!change.caller.kerberos_principal.empty()) {
    const std::string wanted = service_principal_of(*change.present.inbound);
    if (wanted != service_principal_of(*change.next.inbound)) {
      co_return refuse_lockout(change, "you", fmt::format("your ticket for {} would be refused", wanted));
    }
  }
  const std::string principal = "User:" + *after;
  const access_request undo{principal, change.caller.address, metadata::acl_operation::alter_configs,
                            metadata::acl_resource::cluster, metadata::cluster_resource_name};
  if (view.access == nullptr || view.access->decide(undo).allowed) co_return result<void>();
  co_return refuse_lockout(change, "you",
                           fmt::format("you would be {}, who lacks AlterConfigs on the cluster", principal));
}

}  // namespace

rt::task<result<void>> check_lockout(control_plane& node, listener_change change) {
  const auto connects = [](const loaded_listener& one) { return one.client_tls != nullptr || one.client_login; };
  if ((change.present.inbound == nullptr) != (change.next.inbound == nullptr)) co_return result<void>();
  if (connects(change.present) && connects(change.next)) MOLDAU_CO_TRY(co_await check_node_logins(node, change));
  if (change.present.inbound == nullptr) co_return result<void>();
  MOLDAU_CO_TRY(check_handshake(node.main_world().files(), change));
  if (change.caller.login == nullptr || change.caller.listener != change.listener) co_return result<void>();
  co_return co_await check_caller_login(node, change);
}

rt::task<result<void>> check_changed_files(control_plane& node, std::string_view listener,
                                           const loaded_listener& present, const loaded_listener& next) {
  if (node.life().phase() != node_phase::serving) co_return result<void>();
  const peer_info nobody{};
  const client_credentials none{};
  co_return co_await check_lockout(node, {listener, present, next, nobody, none});
}

}  // namespace moldau::broker
