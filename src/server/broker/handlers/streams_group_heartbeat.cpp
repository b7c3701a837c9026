#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "core/wire/protocol/streams_group_heartbeat_request.hpp"
#include "core/wire/protocol/streams_group_heartbeat_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/forwarding.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::streams_group_heartbeat_request;
using wire::protocol::streams_group_heartbeat_response;

result<void> authorize_topology_topic(shard& at, request& what, std::string_view topic) {
  if (is_internal_topic(topic)) {
    return fail(errc::streams_invalid_topology, fmt::format("A topology can't use the broker's own topic {}.", topic));
  }
  if (authorize(at, what, privileges::describe_topic, topic)) return {};
  return std::unexpected(authorization_error(what, privileges::describe_topic));
}

result<void> check_streams_heartbeat(shard& at, request& what, const streams_group_heartbeat_request& message) {
  if (const std::string_view why = coord::why_streams_groups_are_off(at.image(), at.config()); !why.empty()) {
    return at.refuse_group_protocol(why);
  }
  if (!authorize(at, what, privileges::read_group, message.group_id)) {
    return std::unexpected(authorization_error(what, privileges::read_group));
  }
  if (!message.topology) return {};
  for (const auto& part : message.topology->subtopologies) {
    for (const auto* names : {&part.source_topics, &part.repartition_sink_topics}) {
      for (const std::string_view name : *names) MOLDAU_TRY(authorize_topology_topic(at, what, name));
    }
    for (const auto* topics : {&part.repartition_source_topics, &part.state_changelog_topics}) {
      for (const auto& topic : *topics) MOLDAU_TRY(authorize_topology_topic(at, what, topic.name));
    }
  }
  return {};
}

/// The controller authorizes the member. Returns a sentence about the first failure, or nothing.
rt::task<std::string> create_streams_topics(shard& at, const request& what, const coord::internal_topics& topics) {
  using wire::protocol::create_topics_request;
  create_topics_request message;
  message.timeout_ms = 5000;
  for (const auto& [name, wanted] : topics) {
    auto& topic = message.topics.emplace_back();
    topic.name = name;
    topic.num_partitions = wanted.partitions;
    topic.replication_factor = wanted.replication_factor == 0 ? std::int16_t{-1} : wanted.replication_factor;
    for (const auto& [key, value] : wanted.configs) topic.configs.push_back({.name = key, .value = value});
  }
  const auto done = co_await forward_message<wire::protocol::create_topics_response>(
      at, what, message, create_topics_request::max_stable_version);
  if (!done) co_return fmt::format(" They can't be created: {:.1000}", done.error().message);
  for (const auto& topic : done->message.topics) {
    if (topic.error_code == errc::none || topic.error_code == errc::topic_already_exists) continue;
    co_return fmt::format(" Topic {} can't be created: {:.1000}", topic.name,
                          topic.error_message.value_or(name(topic.error_code)));
  }
  co_return std::string();
}

rt::task<coord::streams_heartbeat_result> send_streams_heartbeat(shard& at, request& what,
                                                                 const streams_group_heartbeat_request& message) {
  using coord::streams_heartbeat_result;
  if (const auto allowed = check_streams_heartbeat(at, what, message); !allowed) {
    co_return streams_heartbeat_result{.error = allowed.error().code, .error_message = allowed.error().message};
  }
  const coord::caller from{what.api_version, what.client_id, what.peer->host};
  auto out = co_await ask_group<streams_heartbeat_result>(
      at, message.group_id, [&](auto& coordinator, coord::instant now, coord::reply<streams_heartbeat_result> reply) {
        coordinator.streams_heartbeat(message, from, now, std::move(reply));
      });
  if (!out) co_return streams_heartbeat_result{.error = out.error().code};
  if (!out->topics_to_create.empty()) {
    const std::string failure = co_await create_streams_topics(at, what, out->topics_to_create);
    for (coord::streams_status& status : out->statuses) {
      if (status.code == coord::streams_status::kind::missing_internal_topics) status.detail += failure;
    }
  }
  co_return *std::move(out);
}

std::vector<streams_group_heartbeat_response::topic_partition> hosted_entries(const coord::partitions_by_topic& from) {
  std::vector<streams_group_heartbeat_response::topic_partition> out;
  out.reserve(from.size());
  for (const auto& [topic, partitions] : from) {
    out.push_back({.topic = topic, .partitions = std::vector<partition_id>(partitions.begin(), partitions.end())});
  }
  return out;
}

rt::task<streams_group_heartbeat_response> answer_streams_group_heartbeat(
    shard& at, request& what, const streams_group_heartbeat_request& message) {
  const coord::streams_heartbeat_result& from = keep(what, co_await send_streams_heartbeat(at, what, message));
  streams_group_heartbeat_response out{.error_code = from.error,
                                       .member_id = from.member_id,
                                       .member_epoch = from.member_epoch,
                                       .heartbeat_interval_ms = from.heartbeat_interval_ms,
                                       .endpoint_information_epoch = from.endpoints_epoch};
  if (!from.error_message.empty()) out.error_message = from.error_message;
  for (const coord::streams_status& status : from.statuses) {
    out.status->push_back({.status_code = std::to_underlying(status.code), .status_detail = status.detail});
  }
  if (from.tasks) coord::put_tasks<streams_group_heartbeat_response::task_ids>(out, *from.tasks);
  if (from.endpoints) {
    auto& entries = out.partitions_by_user_endpoint.emplace();
    for (const auto& [endpoint, hosted] : *from.endpoints) {
      entries.push_back(
          {{endpoint.host, endpoint.port}, hosted_entries(hosted.active), hosted_entries(hosted.standby)});
    }
  }
  co_return out;
}

}  // namespace

rt::task<answer> streams_group_heartbeat(shard& at, request& what) {
  return serve<streams_group_heartbeat_request>(at, what, answer_streams_group_heartbeat);
}

}  // namespace moldau::broker
