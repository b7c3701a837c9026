// ConsumerGroupDescribe and ShareGroupDescribe.
#include <algorithm>
#include <vector>

#include "core/wire/protocol/consumer_group_describe_request.hpp"
#include "core/wire/protocol/consumer_group_describe_response.hpp"
#include "core/wire/protocol/share_group_describe_request.hpp"
#include "core/wire/protocol/share_group_describe_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {
namespace {

using coord::described_consumer_group;
using wire::protocol::consumer_group_describe_request;
using wire::protocol::consumer_group_describe_response;
using wire::protocol::share_group_describe_request;
using wire::protocol::share_group_describe_response;

described_consumer_group undescribed(errc code, std::string_view why = {}) {
  return {.error = code, .error_message = std::string(why)};
}

/// About the memory that it takes, encoded or not.
std::size_t size_of(const described_consumer_group& group) {
  std::size_t out =
      sizeof group + sizeof(consumer_group_describe_response::described_group) + group.error_message.size();
  for (const auto& member : group.members) {
    out += sizeof member + sizeof(consumer_group_describe_response::member) + member.id.size() +
           member.client_id.size() + member.regex.size() + member.instance_id.value_or("").size() +
           member.rack.value_or("").size();
    for (const std::string& topic : member.topics) out += sizeof(std::string) + topic.size();
    for (const auto* topics : {&member.assignment, &member.target}) {
      for (const auto& topic : *topics) {
        out += sizeof topic + topic.name.size() + (2 * sizeof(partition_id) * topic.partitions.size());
      }
    }
  }
  return out;
}

bool may_describe_assigned_topics(shard& at, request& what, const described_consumer_group& group) {
  std::set<std::string_view> names;
  for (const auto& member : group.members) {
    for (const auto& topic : member.assignment) names.insert(topic.name);
    for (const auto& topic : member.target) names.insert(topic.name);
  }
  return std::ranges::all_of(
      names, [&](std::string_view topic) { return authorize(at, what, privileges::describe_topic, topic); });
}

rt::task<described_consumer_group> describe_one_modern_group(shard& at, request& what, std::string_view id,
                                                             bool is_share) {
  const std::string_view why =
      (is_share ? coord::why_share_groups_are_off : coord::why_consumer_protocol_is_off)(at.image(), at.config());
  if (!why.empty()) co_return undescribed(errc::unsupported_version);
  if (!authorize(at, what, privileges::describe_group, id)) co_return undescribed(errc::group_authorization_failed);
  if (id.empty()) co_return undescribed(errc::invalid_group_id);
  auto found = co_await ask_group<described_consumer_group>(
      at, id, [&](auto& coordinator, coord::instant, coord::reply<described_consumer_group> reply) {
        reply(is_share ? coordinator.describe_share(id) : coordinator.describe_consumer(id));
      });
  if (!found) co_return undescribed(found.error().code);
  if (!may_describe_assigned_topics(at, what, *found)) {
    co_return undescribed(errc::topic_authorization_failed, "The group has topics that the client may not describe.");
  }
  co_return *std::move(found);
}

template <typename Response>
Response::assignment assignment_of(const std::vector<described_consumer_group::topic>& topics) {
  typename Response::assignment out;
  for (const auto& topic : topics) {
    out.topic_partitions.push_back({.topic_id = topic.id, .topic_name = topic.name, .partitions = topic.partitions});
  }
  return out;
}

template <typename Response>
Response::described_group entry_of(std::string_view id, const described_consumer_group& from) {
  typename Response::described_group out{.error_code = from.error,
                                         .group_id = id,
                                         .group_state = from.state,
                                         .group_epoch = from.epoch,
                                         .assignment_epoch = from.assignment_epoch,
                                         .assignor_name = from.assignor};
  if (!from.error_message.empty()) out.error_message = from.error_message;
  for (const auto& member : from.members) {
    out.members.push_back(
        {.member_id = member.id,
         .rack_id = member.rack,
         .member_epoch = member.epoch,
         .client_id = member.client_id,
         .client_host = member.client_host,
         .subscribed_topic_names = std::vector<std::string_view>(member.topics.begin(), member.topics.end()),
         .assignment = assignment_of<Response>(member.assignment)});
    if constexpr (std::is_same_v<Response, consumer_group_describe_response>) {
      auto& to = out.members.back();
      to.instance_id = member.instance_id;
      to.subscribed_topic_regex = member.regex;
      to.target_assignment = assignment_of<Response>(member.target);
      to.member_type = static_cast<std::int8_t>(member.is_classic ? 0 : 1);
    }
  }
  return out;
}

template <typename Request, typename Response>
rt::task<Response> answer_group_describe(shard& at, request& what, const Request& message) {
  std::vector<described_consumer_group> described;
  response_room room(at, what);
  for (const std::string_view id : message.group_ids) {
    described.push_back(
        co_await describe_one_modern_group(at, what, id, std::is_same_v<Request, share_group_describe_request>));
    if (co_await room.take(size_of(described.back()), id)) continue;
    // An id may take a single byte, so refusing each of the rest would make a huge response too.
    described.back() = undescribed(errc::invalid_request, response_room::refusal);
    break;
  }
  const auto& groups = keep(what, std::move(described));
  Response out;
  for (std::size_t i = 0; i < groups.size(); ++i) {
    auto& to = out.groups.emplace_back(entry_of<Response>(message.group_ids[i], groups[i]));
    if (message.include_authorized_operations && to.error_code == errc::none) {
      to.authorized_operations = authorized_operations(at, what, metadata::acl_resource::group, to.group_id);
    }
  }
  co_return out;
}

}  // namespace

rt::task<answer> consumer_group_describe(shard& at, request& what) {
  return serve<consumer_group_describe_request>(
      at, what, answer_group_describe<consumer_group_describe_request, consumer_group_describe_response>);
}

rt::task<answer> share_group_describe(shard& at, request& what) {
  return serve<share_group_describe_request>(
      at, what, answer_group_describe<share_group_describe_request, share_group_describe_response>);
}

}  // namespace moldau::broker
