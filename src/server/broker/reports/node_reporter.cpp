#include "server/broker/reports/node_reporter.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "core/base/release.hpp"
#include "core/config/access.hpp"
#include "core/config/listener_security.hpp"
#include "core/config/text.hpp"
#include "core/wire/protocol/describe_cluster_request.hpp"
#include "core/wire/protocol/describe_cluster_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/authentication/listener_settings.hpp"
#include "server/broker/authentication/node_security.hpp"
#include "server/broker/authentication/secure_listener.hpp"
#include "server/broker/connection.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/reports/certificate_ends.hpp"
#include "server/broker/reports/user_meters.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/connection_factory.hpp"
#include "server/broker/wiring/disk_monitor.hpp"
#include "server/broker/wiring/group_service.hpp"

namespace moldau::broker {
namespace {

constexpr std::size_t reported_clients_max = 1000;
constexpr std::size_t reported_groups_max = 1000;
constexpr std::int64_t controller_report_timeout_ms = 2'000;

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
  for (const certificate_end& one : list_certificate_ends(node)) {
    if (std::string text = describe_near_end(one); !text.empty()) out.warnings.push_back(std::move(text));
  }
  return out;
}

/// Call on the core of `here`. `paused` has the throttled time of the open connections there, by user.
void add_user_traffic(shard& here, const std::map<const user_meter*, std::int64_t>& paused,
                      std::map<std::string, wire::user_traffic>& out) {
  constexpr std::int64_t minute_seconds = 60;
  for (const auto& meter : here.owner().users().all()) {
    const auto rate = [&](user_measure what) { return meter->per_minute(here.world(), what); };
    const auto open = paused.find(meter.get());
    const wire::user_traffic traffic{
        rate(user_measure::produced_bytes) / minute_seconds, rate(user_measure::fetched_bytes) / minute_seconds,
        rate(user_measure::requests),
        std::max(rate(user_measure::throttled_ms) / minute_seconds, open == paused.end() ? 0 : open->second),
        rate(user_measure::producer_ids)};
    if (traffic != wire::user_traffic()) out[meter->name()].add(traffic);
  }
}

/// A long pause is counted at its start, and outlasts the window of the rate.
std::int64_t throttled_ms_per_second(const peer_info& peer, rt::time_point now) {
  constexpr std::int64_t always = 1000;
  const std::int64_t rate = peer.paused_ms.per_second(now);
  return rate == 0 && peer.muted_until - now > std::chrono::milliseconds(always) ? always : std::min(rate, always);
}

rt::task<void> add_connected_clients(shard& at, wire::node_report& out) {
  for (unsigned core = 0; core < at.world().core_count(); ++core) {
    co_await at.world().call_on(core, [&]() -> rt::task<void> {
      const rt::time_point now = at.on_core(core).world().now();
      std::map<const user_meter*, std::int64_t> paused;
      at.on_core(core).for_each_connection([&](const connection& one) {
        const peer_info& peer = one.peer();
        if (peer.controller || !one.is_identified()) return;
        const std::string software = fmt::format("{:.64} {:.64}", peer.software_name, peer.software_version);
        out.clients[{peer.principal, one.client_id(), peer.address, std::string(config::trimmed(software))}].add(
            {one.produced().per_second(now), one.fetched().per_second(now), 1, throttled_ms_per_second(peer, now)});
        paused[peer.user.get()] += throttled_ms_per_second(peer, now);
      });
      add_user_traffic(at.on_core(core), paused, out.users);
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

rt::task<wire::node_report> report_rebalances(shard& at, request& what, const std::string& only_group) {
  std::vector<std::pair<std::string, wire::rebalance_report>> found;
  for (unsigned core = 0; core < at.world().core_count(); ++core) {
    co_await at.world().call_on(core, [&]() -> rt::task<void> {
      const group_service& groups = at.on_core(core).groups();
      for (const coord::group_coordinator* coordinator : groups.loaded()) {
        const auto add = [&](const std::string& group) {
          const coord::rebalance_history* const history = coordinator->find_rebalances(group);
          if (history == nullptr) return;
          if (auto report = history->report(groups.now_ms()); report.count > 0)
            found.emplace_back(group, std::move(report));
        };
        if (only_group.empty()) {
          for (const coord::listed_group& one : coordinator->list({})) add(one.id);
        } else {
          add(only_group);
        }
      }
      co_return;
    });
  }
  std::ranges::sort(found, std::ranges::greater(), [](const auto& one) { return one.second.count; });
  wire::node_report out;
  for (auto& [group, report] : found) {
    if (out.rebalances.size() == reported_groups_max) break;
    if (authorize(at, what, privileges::describe_group, group, audit::no)) out.rebalances[group] = std::move(report);
  }
  co_return out;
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
  if (query.only_rebalances) {
    if (what.peer->controller) co_return std::nullopt;
    co_return co_await report_rebalances(at, what, query.group);
  }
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
