#include "broker/reports/node_reporter.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/release.hpp"
#include "broker/access/authorize.hpp"
#include "broker/authentication/listener_settings.hpp"
#include "broker/authentication/node_security.hpp"
#include "broker/authentication/secure_listener.hpp"
#include "broker/connection.hpp"
#include "broker/control_plane.hpp"
#include "broker/shard.hpp"
#include "broker/wiring/connection_factory.hpp"
#include "broker/wiring/disk_monitor.hpp"
#include "config/access.hpp"
#include "config/listener_security.hpp"
#include "config/text.hpp"
#include "wire/protocol/describe_cluster_request.hpp"
#include "wire/protocol/describe_cluster_response.hpp"

namespace moldau::broker {
namespace {

constexpr std::size_t reported_clients_max = 1000;
constexpr std::int64_t controller_report_timeout_ms = 2'000;

/// Empty while the certificate's end is far.
std::string describe_certificate_end(const security::tls::certificate_info& of, std::int64_t now_ms) {
  constexpr std::int64_t hour_ms = 3'600'000;
  constexpr std::int64_t day_ms = 24 * hour_ms;
  const std::int64_t left_ms = of.not_after_ms - now_ms;
  if (left_ms <= 0) return "has expired";
  // Short-lived certificates are renewed by a machine, at the latest in their last tenth.
  if (left_ms > std::min(30 * day_ms, (of.not_after_ms - of.not_before_ms) / 10)) return {};
  if (left_ms >= 2 * day_ms) return fmt::format("expires in {} days", left_ms / day_ms);
  return left_ms >= 2 * hour_ms ? fmt::format("expires in {} hours", left_ms / hour_ms) : "expires within two hours";
}

void add_listener_report(control_plane& node, const config::endpoint& listener, wire::node_report& out) {
  const auto add = [&](std::string_view setting, std::string_view value) {
    out.security[fmt::format("{} of the listener {}", setting, listener.listener)] = value;
  };
  add("the protocol", config::name(listener.protocol));
  const auto secured = node.security().listener(listener.listener);
  if (secured == nullptr) return;
  const config::settings given = config::security_settings(*node.view().config, listener.listener);
  std::vector<std::string_view> mechanisms;
  for (const mechanism_settings& one : secured->mechanisms) mechanisms.push_back(security::sasl::name(one.mechanism));
  std::ranges::sort(mechanisms);
  if (!mechanisms.empty()) add("sasl.enabled.mechanisms", fmt::format("{}", fmt::join(mechanisms, ",")));
  if (secured->tls == nullptr) return;
  for (const std::string_view name : {"ssl.client.auth", "ssl.principal.mapping.rules"})
    add(name, text_in(given, name));
  const auto& certificate = secured->tls->certificate();
  if (!certificate) return;
  if (const std::string end = describe_certificate_end(*certificate, node.main_world().wall_ms()); !end.empty()) {
    out.warnings.push_back(fmt::format("the certificate '{}' of the listener {} {}. Renew it", certificate->subject,
                                       listener.listener, end));
  }
}

/// Call on core 0.
wire::node_report report_own_node(control_plane& node) {
  const config::broker_config& config = *node.view().config;
  wire::node_report out;
  out.release = base::release;
  out.warnings = node.disks().describe_low_space();
  if (const auto ignored = describe_ignored_acls(node.view()); !ignored.empty()) out.warnings.emplace_back(ignored);
  const auto access = config::access_settings_of(config);
  out.security["authorizer.class.name"] = access ? config::standard_authorizer : "";
  if (access) {
    out.security["super.users"] = fmt::format("{}", fmt::join(access->super_users, ";"));
    out.security["allow.everyone.if.no.acl.found"] = access->allow_if_no_acl ? "true" : "false";
  }
  for (const config::endpoint& one : config.broker_listeners()) add_listener_report(node, one, out);
  for (const config::endpoint& one : config.controller_listeners()) add_listener_report(node, one, out);
  return out;
}

rt::task<void> add_connected_clients(shard& at, wire::node_report& out) {
  for (unsigned core = 0; core < at.world().core_count(); ++core) {
    co_await at.world().call_on(core, [&]() -> rt::task<void> {
      const rt::time_point now = at.on_core(core).world().now();
      at.on_core(core).for_each_connection([&](const connection& one) {
        const peer_info& peer = one.peer();
        if (peer.controller || !one.is_identified()) return;
        const std::string software = fmt::format("{:.64} {:.64}", peer.software_name, peer.software_version);
        out.clients[{peer.principal, one.client_id(), peer.address, std::string(config::trimmed(software))}].add(
            {one.produced().per_second(now), one.fetched().per_second(now), 1});
      });
      co_return;
    });
  }
  if (out.clients.size() <= reported_clients_max) co_return;
  std::vector<std::pair<wire::client_identity, wire::client_traffic>> all(out.clients.begin(), out.clients.end());
  std::ranges::sort(all, [](const auto& a, const auto& b) { return a.second > b.second; });
  out.omitted_clients = static_cast<std::int64_t>(all.size() - reported_clients_max);
  out.clients.clear();
  out.clients.insert(all.begin(), all.begin() + reported_clients_max);
}

std::optional<rt::endpoint> find_controller_address(shard& at, broker_id id) {
  for (const config::voter& one : at.config().quorum_voters()) {
    if (one.id == id) return rt::endpoint{one.address.host, one.address.port};
  }
  const auto found = at.image().controllers->find(id);
  if (found == at.image().controllers->end()) return std::nullopt;
  for (const metadata::listener& one : found->second->listeners) {
    if (one.name == at.owner().connections()->listener_of(node_role::controller))
      return rt::endpoint{one.host, one.port};
  }
  return std::nullopt;
}

rt::task<std::optional<wire::node_report>> fetch_controller_report(shard& at, broker_id id) {
  constexpr std::int8_t controller_endpoint_type = 2;
  const auto address = find_controller_address(at, id);
  if (!address || at.stopping()) co_return std::nullopt;
  peer::connection_options options;
  options.client_id = fmt::format("node-report-{}", at.owner().id().value());
  options.connect_timeout_ms = options.request_timeout_ms = controller_report_timeout_ms;
  const auto opened = co_await at.owner().connections()->open(at.world(), node_role::controller, *address, options);
  if (!opened) co_return std::nullopt;
  const std::string query = wire::node_query{.node = id}.encode();
  wire::protocol::describe_cluster_request message;
  message.endpoint_type = controller_endpoint_type;
  message.unknown_tags.push_back({.tag = wire::node_report_tag, .data = as_bytes(query)});
  const auto response = co_await (*opened)->call<wire::protocol::describe_cluster_response>(message);
  (*opened)->close();
  if (!response) co_return std::nullopt;
  co_return wire::find_node_field<wire::node_report>((*response)->unknown_tags);
}

}  // namespace

rt::task<std::optional<wire::node_report>> report_node(shard& at, request& what, wire::node_query query) {
  // A broker that asks a controller for a client applies that client's rights itself.
  const bool is_relayed = what.peer->controller && has_cluster_privilege(at, what, privileges::cluster_action);
  if (!is_relayed && !has_cluster_privilege(at, what, privileges::inspect_cluster)) co_return std::nullopt;
  std::optional<wire::node_report> out;
  if (query.node == at.owner().id()) {
    co_await at.world().call_on(0, [&]() -> rt::task<void> {
      out = report_own_node(at.control());
      co_return;
    });
    if (query.with_clients && !what.peer->controller) co_await add_connected_clients(at, *out);
  } else if (!what.peer->controller) {
    out = co_await fetch_controller_report(at, query.node);
  }
  if (out && !is_relayed && !has_cluster_privilege(at, what, privileges::describe_cluster_configs))
    out->security.clear();
  co_return out;
}

std::string_view describe_ignored_acls(const cluster_view& view) {
  if (view.access != nullptr || view.image->acls->empty()) return {};
  return "the cluster has ACLs, but this node has no authorizer, so it lets every client do everything. Set "
         "authorizer.class.name and super.users, and restart it";
}

}  // namespace moldau::broker
