#include "server/broker/quorum/founding.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "core/peer/connection.hpp"
#include "core/wire/protocol/describe_cluster_request.hpp"
#include "core/wire/protocol/describe_cluster_response.hpp"
#include "server/broker/wiring/connection_factory.hpp"

namespace moldau::broker {
namespace {

/// DescribeCluster's endpoint type for controllers (KIP-919).
constexpr std::int8_t controller_endpoint_type = 2;
constexpr auto founding_retry_backoff = std::chrono::milliseconds(200);
constexpr auto founding_first_warning = std::chrono::seconds(3);
constexpr auto founding_warning_interval = std::chrono::seconds(30);

/// Decides by `controller.quorum.bootstrap.servers`.
class bootstrap_check {
 public:
  bootstrap_check(rt::world& world, const config::broker_config& config, const connection_factory& connections,
                  std::vector<raft::endpoint> listeners)
      : world_(world),
        config_(config),
        connections_(connections),
        listeners_(std::move(listeners)),
        timeout_ms_(config.int32("controller.quorum.request.timeout.ms")) {}

  /// Errors: the reason why it can't be decided yet.
  rt::task<result<first_start>> decide() {
    const auto& servers = config_.quorum_bootstrap_servers();
    const auto is_first = co_await is_self(servers.front());
    if (is_first && !*is_first) co_return co_await join();
    std::optional<error> obstacle;
    if (!is_first) obstacle = is_first.error();
    for (std::size_t i = 1; i < servers.size(); ++i) {
      if ((co_await is_self(servers[i])).value_or(false)) continue;
      const auto id = co_await ask_cluster_id(world_, connections_, {servers[i].host, servers[i].port}, timeout_ms_);
      if (id && !id->empty()) co_return co_await join();
      if (!id && !obstacle) obstacle = id.error();
    }
    if (obstacle) co_return std::unexpected<error>(*std::move(obstacle));
    co_return first_start::founds;
  }

 private:
  rt::task<first_start> join() {
    for (const config::host_port& server : config_.quorum_bootstrap_servers()) {
      if ((co_await is_self(server)).value_or(false)) co_return first_start::joins_as_voter;
    }
    co_return first_start::joins;
  }

  /// Errors: the name can't be resolved.
  rt::task<result<bool>> is_self(const config::host_port& server) {
    // Port 0 is any port.
    const auto has_port = [&](const auto& own) { return own.port == 0 || own.port == server.port; };
    const auto has_host = [&](const auto& own) { return own.host == server.host; };
    const auto& bound = config_.controller_listeners();
    if (!std::ranges::any_of(listeners_, has_port) && !std::ranges::any_of(bound, has_port)) co_return false;
    if (std::ranges::any_of(listeners_, has_host) || std::ranges::any_of(bound, has_host)) co_return true;
    MOLDAU_CO_TRY_ASSIGN(const auto addresses, co_await world_.net().resolve(server.host, timeout_ms_));
    // Nodes on one machine may share a port, each on an address of its own.
    const auto is_wildcard = [](const auto& own) {
      return own.host.empty() || own.host == "0.0.0.0" || own.host == "::";
    };
    if (!std::ranges::any_of(bound, is_wildcard)) {
      for (const config::endpoint& own : bound) {
        MOLDAU_CO_TRY_ASSIGN(const auto own_addresses, co_await world_.net().resolve(own.host, timeout_ms_));
        if (std::ranges::find_first_of(addresses, own_addresses) != addresses.end()) co_return true;
      }
      co_return false;
    }
    // Only an address of this machine can be bound.
    co_return std::ranges::any_of(
        addresses, [&](const std::string& address) { return world_.net().listen({address, 0}).has_value(); });
  }

  rt::world& world_;
  const config::broker_config& config_;
  const connection_factory& connections_;
  std::vector<raft::endpoint> listeners_;
  std::int64_t timeout_ms_;
};

}  // namespace

rt::task<result<first_start>> decide_first_start(rt::world& world, const config::broker_config& config,
                                                 const connection_factory& connections,
                                                 std::vector<raft::endpoint> listeners,
                                                 std::function<bool()> is_cancelled) {
  if (!config.is_controller()) co_return first_start::joins;
  if (!config.quorum_voters().empty()) {
    co_return config.quorum_voters().size() == 1 ? first_start::founds : first_start::joins_as_voter;
  }
  if (config.quorum_bootstrap_servers().empty() ||
      config.origin_of("controller.quorum.bootstrap.servers").written == config::static_origin::standalone) {
    co_return first_start::founds;
  }
  bootstrap_check check(world, config, connections, std::move(listeners));
  for (rt::time_point warn_at = world.now() + founding_first_warning;;) {
    const auto decided = co_await check.decide();
    if (decided) co_return *decided;
    if (is_cancelled && is_cancelled())
      co_return fail(errc::closed, "this node was stopped while it waited for its cluster");
    if (world.now() >= warn_at) {
      warn_at = world.now() + founding_warning_interval;
      world.log().warn(
          "waits for controller.quorum.bootstrap.servers: {}. The first of them creates a cluster only after all "
          "others "
          "have said that they have none: start them, or correct the list",
          decided.error().message);
    }
    co_await world.sleep_for(founding_retry_backoff);
  }
}

rt::task<result<std::string>> ask_cluster_id(rt::world& world, const connection_factory& connections,
                                             rt::endpoint controller, std::int64_t timeout_ms) {
  // A connection of its own: the others may be busy with a long poll.
  MOLDAU_CO_TRY_ASSIGN(const auto connection,
                       co_await connections.open(world, node_role::controller, std::move(controller),
                                                 {.connect_timeout_ms = timeout_ms, .request_timeout_ms = timeout_ms}));
  const auto reply = co_await connection->call<wire::protocol::describe_cluster_response>(
      wire::protocol::describe_cluster_request{.endpoint_type = controller_endpoint_type}, {.version_min = 1});
  connection->close();
  if (!reply) co_return std::unexpected<error>(reply.error());
  if (reply->message.error_code != errc::none) co_return fail(reply->message.error_code);
  co_return std::string(reply->message.cluster_id);
}

}  // namespace moldau::broker
