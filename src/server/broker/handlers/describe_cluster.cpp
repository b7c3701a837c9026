#include <fmt/format.h>

#include "core/wire/protocol/describe_cluster_request.hpp"
#include "core/wire/protocol/describe_cluster_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/reports/node_reporter.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/metadata_service.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::describe_cluster_request;
using wire::protocol::describe_cluster_response;

// KIP-919: whom a client wants to talk to.
constexpr std::int8_t brokers_wanted = 1;
constexpr std::int8_t controllers_wanted = 2;

void list_brokers(const shard& at, const request& what, const describe_cluster_request& message,
                  describe_cluster_response& out) {
  for (const auto& [id, broker] : *at.image().brokers) {
    if (broker->fenced && !message.include_fenced_brokers) continue;
    const auto* listener = broker->find_listener(what.peer->listener);
    if (listener == nullptr) continue;
    auto& to = out.brokers.emplace_back();
    to.broker_id = id;
    to.host = listener->host;
    to.port = listener->port;
    to.is_fenced = broker->fenced;
    if (broker->rack) to.rack = *broker->rack;
  }
  for (const auto& one : out.brokers) {
    if (!one.is_fenced) out.controller_id = one.broker_id;
  }
}

/// A node that isn't formatted yet has no id of its cluster to tell.
rt::task<void> list_controllers(shard& at, request& what, describe_cluster_response& out) {
  co_await at.world().call_on(0, [&]() -> rt::task<void> {
    const metadata_log& replica = at.control().metadata().replica();
    out.cluster_id = what.arena.store(std::string_view(replica.cluster_id()));
    out.controller_id = replica.quorum().leader();
    for (const raft::voter& voter : replica.quorum().voters()) {
      for (const raft::endpoint& endpoint : voter.endpoints) {
        // Configured voters have one address, on the first of the controllers' listeners.
        if (endpoint.name != what.peer->listener && voter.endpoints.size() > 1) continue;
        auto& to = out.brokers.emplace_back();
        to.broker_id = voter.key.id;
        to.host = what.arena.store(std::string_view(endpoint.host));
        to.port = endpoint.port;
      }
    }
    co_return;
  });
}

rt::task<describe_cluster_response> answer_describe_cluster(shard& at, request& what,
                                                            const describe_cluster_request& message) {
  describe_cluster_response out;
  // The strings of the answer live in this image.
  what.keep_alive = std::make_shared<cluster_view>(at.view());
  out.endpoint_type = message.endpoint_type;
  const std::int8_t here = what.peer->controller ? controllers_wanted : brokers_wanted;
  // Kafka asks for Alter. ClusterAction does too: a new node learns its cluster's id here, and may read the whole log
  // anyway.
  if (what.peer->controller && !has_cluster_privilege(at, what, privileges::cluster_action) &&
      !authorize(at, what, privileges::alter_cluster)) {
    deny(out, what, privileges::alter_cluster);
  } else if (message.endpoint_type != brokers_wanted && message.endpoint_type != controllers_wanted) {
    out.error_code = errc::unsupported_endpoint_type;
    out.error_message = what.arena.store(fmt::format("Unsupported endpoint type {}", message.endpoint_type));
  } else if (message.endpoint_type != here) {
    // Version 0 asks for brokers without saying so, and is older than that code.
    out.error_code = what.api_version == 0 ? errc::invalid_request : errc::mismatched_endpoint_type;
    out.error_message =
        what.peer->controller
            ? "The request was sent to an endpoint of type CONTROLLER, but we wanted an endpoint of type BROKER"
            : "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER";
  } else if (what.peer->controller) {
    co_await list_controllers(at, what, out);
  } else {
    out.cluster_id = at.owner().cluster_id();
    list_brokers(at, what, message, out);
  }
  if (message.include_cluster_authorized_operations && out.error_code == errc::none) {
    out.cluster_authorized_operations = authorized_cluster_operations(at, what);
  }
  const auto query = wire::find_node_field<wire::node_query>(message.unknown_tags);
  if (!query || out.error_code != errc::none) co_return out;
  const auto report = co_await report_node(at, what, *query);
  if (report)
    out.unknown_tags.push_back({.tag = wire::node_report_tag, .data = what.arena.store(as_bytes(report->encode()))});
  co_return out;
}

}  // namespace

rt::task<answer> describe_cluster(shard& at, request& what) {
  return serve<describe_cluster_request>(at, what, answer_describe_cluster);
}

}  // namespace moldau::broker
