// The five requests from other brokers to a share coordinator. They have the same shape, and name their fields alike.
#include <algorithm>
#include <vector>

#include "core/bytes/endian.hpp"
#include "core/wire/protocol/delete_share_group_state_request.hpp"
#include "core/wire/protocol/delete_share_group_state_response.hpp"
#include "core/wire/protocol/initialize_share_group_state_request.hpp"
#include "core/wire/protocol/initialize_share_group_state_response.hpp"
#include "core/wire/protocol/read_share_group_state_request.hpp"
#include "core/wire/protocol/read_share_group_state_response.hpp"
#include "core/wire/protocol/read_share_group_state_summary_request.hpp"
#include "core/wire/protocol/read_share_group_state_summary_response.hpp"
#include "core/wire/protocol/write_share_group_state_request.hpp"
#include "core/wire/protocol/write_share_group_state_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/share/leader_backlogs.hpp"
#include "server/broker/share/state_calls.hpp"

namespace moldau::broker {
namespace {

using coord::share_operation;

template <typename Part>
void read_share_state_part(const Part& part, coord::share_state_request& into) {
  if constexpr (requires { part.state_epoch; }) into.state.state_epoch = part.state_epoch;
  if constexpr (requires { part.leader_epoch; }) into.state.epoch = part.leader_epoch;
  if constexpr (requires { part.start_offset; }) into.state.start = part.start_offset;
  if constexpr (requires { part.state_batches; }) {
    into.state.complete_count = part.delivery_complete_count;
    into.state.ranges = coord::ranges_of(part.state_batches);
  }
  for (const auto& tag : part.unknown_tags) {
    if (tag.tag == replace_rule_tag && tag.data.size() == 1)
      into.replace = static_cast<coord::replace_rule>(tag.data[0]);
    if (tag.tag == initial_leader_epoch_tag && tag.data.size() == sizeof(std::int32_t))
      into.state.epoch = leader_epoch(bytes::load_be<std::int32_t>(tag.data.data()));
  }
}

template <typename Part>
void write_share_state_part(const coord::share_state_result& from, Part& part) {
  part.error_code = from.error;
  if constexpr (requires { part.start_offset; }) {
    part.state_epoch = from.state.state_epoch;
    part.start_offset = from.state.start;
  }
  if constexpr (requires { part.state_batches; }) coord::put_ranges(from.state.ranges, part.state_batches);
  if constexpr (requires { part.delivery_complete_count; }) {
    part.leader_epoch = from.state.epoch;
    part.delivery_complete_count = from.state.complete_count;
  }
}

/// Each partition's key has a copy of the group's id. Abandons the request if those take too much memory.
template <typename Request>
bool charge_share_keys(shard& at, request& what, const Request& message) {
  std::size_t bytes = 0;
  for (const auto& topic : message.topics) bytes += topic.partitions.size() * message.group_id.size();
  if (!charge_decoded(at, what, bytes)) what.is_abandoned = true;
  return !what.is_abandoned;
}

template <typename Request, typename Response, share_operation Operation>
rt::task<Response> answer_share_state(shard& at, request& what, const Request& message) {
  if (!charge_share_keys(at, what, message)) co_return Response();
  std::vector<coord::share_state_request> requests;
  const bool is_allowed = authorize(at, what, privileges::cluster_action);
  for (const auto& topic : message.topics) {
    for (std::size_t i = 0; is_allowed && i < topic.partitions.size(); ++i) {
      requests.push_back({Operation, {std::string(message.group_id), {topic.topic_id, topic.partitions[i].partition}}});
      read_share_state_part(topic.partitions[i], requests.back());
    }
  }
  // A broker has one request under way for each key, so their order doesn't matter.
  what.settle_order();
  const auto results = co_await ask_share_coordinators(at, requests, share_route::this_broker);
  const coord::share_state_result denied{.error = errc::cluster_authorization_failed};
  Response out;
  std::size_t next = 0;
  for (const auto& topic : message.topics) {
    out.results.emplace_back().topic_id = topic.topic_id;
    for (const auto& asked : topic.partitions) {
      auto& part = out.results.back().partitions.emplace_back();
      part.partition = asked.partition;
      write_share_state_part(is_allowed ? results[next++] : denied, part);
    }
  }
  co_return out;
}

/// With `wire::share_backlog_tag`, the request is for this broker as the partitions' leader.
rt::task<wire::protocol::read_share_group_state_summary_response> answer_share_summary(
    shard& at, request& what, const wire::protocol::read_share_group_state_summary_request& message) {
  using namespace wire::protocol;
  const auto tag = std::ranges::find(message.unknown_tags, wire::share_backlog_tag, &wire::unknown_tag::tag);
  if (tag == message.unknown_tags.end() || !authorize(at, what, privileges::cluster_action)) {
    co_return co_await answer_share_state<read_share_group_state_summary_request,
                                          read_share_group_state_summary_response, share_operation::summarize>(at, what,
                                                                                                               message);
  }
  if (!charge_share_keys(at, what, message)) co_return read_share_group_state_summary_response();
  what.settle_order();
  std::vector<share_backlog_query> queries;
  for (const auto& topic : message.topics) {
    for (const auto& part : topic.partitions) {
      queries.push_back({{std::string(message.group_id), {topic.topic_id, part.partition}}});
    }
  }
  std::vector<share_backlog_query*> all;
  for (share_backlog_query& one : queries) all.push_back(&one);
  co_await measure_share_backlogs(at, all, !tag->data.empty() && tag->data[0] != std::byte{0});
  read_share_group_state_summary_response out;
  for (const share_backlog_query& one : queries) {
    if (out.results.empty() || out.results.back().topic_id != one.key.id.topic) {
      out.results.emplace_back().topic_id = one.key.id.topic;
    }
    auto& part = out.results.back().partitions.emplace_back();
    part.partition = one.key.id.partition;
    if (!one.found) continue;
    part.unknown_tags.push_back(
        {.tag = wire::share_backlog_tag, .data = what.arena.store(bytes_view(one.found->encode()))});
  }
  co_return out;
}

template <typename Request, typename Response, share_operation Operation>
rt::task<answer> serve_share_state(shard& at, request& what) {
  return serve<Request>(at, what, answer_share_state<Request, Response, Operation>);
}

}  // namespace

rt::task<answer> initialize_share_group_state(shard& at, request& what) {
  using namespace wire::protocol;
  return serve_share_state<initialize_share_group_state_request, initialize_share_group_state_response,
                           share_operation::initialize>(at, what);
}

rt::task<answer> read_share_group_state(shard& at, request& what) {
  using namespace wire::protocol;
  return serve_share_state<read_share_group_state_request, read_share_group_state_response, share_operation::read>(
      at, what);
}

rt::task<answer> write_share_group_state(shard& at, request& what) {
  using namespace wire::protocol;
  return serve_share_state<write_share_group_state_request, write_share_group_state_response, share_operation::write>(
      at, what);
}

rt::task<answer> delete_share_group_state(shard& at, request& what) {
  using namespace wire::protocol;
  return serve_share_state<delete_share_group_state_request, delete_share_group_state_response,
                           share_operation::remove>(at, what);
}

rt::task<answer> read_share_group_state_summary(shard& at, request& what) {
  return serve<wire::protocol::read_share_group_state_summary_request>(at, what, answer_share_summary);
}

}  // namespace moldau::broker
