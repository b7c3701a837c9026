#include <algorithm>
#include <map>
#include <vector>

#include "core/wire/protocol/describe_share_group_offsets_request.hpp"
#include "core/wire/protocol/describe_share_group_offsets_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/share/end_offsets.hpp"
#include "server/broker/share/leader_backlogs.hpp"
#include "server/broker/share/share_service.hpp"
#include "server/broker/share/state_calls.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::describe_share_group_offsets_request;
using wire::protocol::describe_share_group_offsets_response;
using asked_share_group = describe_share_group_offsets_request::describe_share_group_offsets_request_group;
using share_group_offsets = describe_share_group_offsets_response::describe_share_group_offsets_response_group;

/// Lists the partitions of the response. Those whose state is wanted have a topic id.
void list_share_partitions(shard& at, request& what, const asked_share_group& asked, const coord::partition_set& stored,
                           share_group_offsets& out) {
  if (!asked.topics) {
    for (const topic_id_partition& one : stored) {
      if (out.topics.empty() || out.topics.back().topic_id != one.topic) {
        const topic_view* topic = at.find_topic(one.topic);
        if (topic == nullptr || !authorize(at, what, privileges::describe_topic, topic->name, audit::no)) continue;
        out.topics.push_back({.topic_name = what.arena.store(std::string_view(topic->name)), .topic_id = one.topic});
      }
      out.topics.back().partitions.push_back({.partition_index = one.partition, .start_offset = no_offset});
    }
    return;
  }
  for (const auto& topic : *asked.topics) {
    const bool is_allowed = authorize(at, what, privileges::describe_topic, topic.topic_name);
    const topic_view* known = is_allowed ? at.find_topic(topic.topic_name) : nullptr;
    out.topics.push_back({.topic_name = topic.topic_name, .topic_id = known == nullptr ? topic_id() : known->id});
    for (const partition_id partition : topic.partitions) {
      out.topics.back().partitions.push_back({.partition_index = partition, .start_offset = no_offset});
      if (!is_allowed) deny(out.topics.back().partitions.back(), what, privileges::describe_topic);
    }
  }
}

rt::task<result<share_group_offsets>> describe_share_offsets(shard& at, request& what, const asked_share_group& asked,
                                                             bool lists_held) {
  MOLDAU_CO_TRY(check_share_group(at, what, privileges::describe_group, asked.group_id));
  MOLDAU_CO_TRY_ASSIGN(const auto stored, co_await ask_group<coord::partition_set>(
                                              at, asked.group_id, [&](auto& coordinator, coord::instant, auto reply) {
                                                reply(coordinator.share_partitions(asked.group_id));
                                              }));
  share_group_offsets out;
  list_share_partitions(at, what, asked, stored, out);
  coord::partition_set wanted;
  for (const auto& topic : out.topics) {
    for (const auto& part : topic.partitions) {
      if (stored.contains({topic.topic_id, part.partition_index}))
        wanted.insert({topic.topic_id, part.partition_index});
    }
  }
  std::vector<coord::share_state_request> requests;
  for (const topic_id_partition& id : wanted)
    requests.push_back({coord::share_operation::summarize, {std::string(asked.group_id), id}});
  const auto results = co_await ask_share_coordinators(at, requests);
  std::map<topic_id_partition, const coord::share_state*> states;
  for (std::size_t i = 0; i < results.size(); ++i) {
    if (results[i].error != errc::none) co_return fail(results[i].error);
    states[requests[i].key.id] = &results[i].state;
  }
  std::vector<share_backlog_query> counts;
  for (const auto& [id, state] : states) {
    if (state->start != no_offset) counts.push_back({{std::string(asked.group_id), id}});
  }
  co_await find_share_backlogs(at, at.shares().lag_link(), counts, lists_held);
  std::map<topic_id_partition, const wire::share_backlog*> backlogs;
  coord::partition_set uncounted;
  for (const share_backlog_query& one : counts) {
    if (one.found) {
      backlogs[one.key.id] = &*one.found;
    } else if (one.has_leader_responded) {
      uncounted.insert(one.key.id);
    }
  }
  const auto ends = co_await find_end_offsets(at, uncounted);
  for (auto& topic : out.topics) {
    for (auto& part : topic.partitions) {
      const auto found = states.find({topic.topic_id, part.partition_index});
      if (found == states.end()) continue;
      const coord::share_state& state = *found->second;
      part.start_offset = state.start;
      part.leader_epoch = state.epoch;
      // The lag of a partition without a leader is unknown.
      if (const auto counted = backlogs.find(found->first); counted != backlogs.end()) {
        part.lag = counted->second->unfinished;
        if (!lists_held) continue;
        part.unknown_tags.push_back(
            {.tag = wire::share_backlog_tag, .data = what.arena.store(bytes_view(counted->second->encode()))});
      } else if (const auto end = ends.find(found->first); end != ends.end() && state.complete_count >= 0) {
        part.lag = std::max<std::int64_t>(end->second - state.start - state.complete_count, 0);
      }
    }
  }
  co_return out;
}

rt::task<describe_share_group_offsets_response> answer_describe_share_group_offsets(
    shard& at, request& what, const describe_share_group_offsets_request& message) {
  describe_share_group_offsets_response out;
  response_room room(at, what);
  const bool lists_held =
      std::ranges::count(message.unknown_tags, wire::share_backlog_tag, &wire::unknown_tag::tag) > 0;
  for (const asked_share_group& asked : message.groups) {
    share_group_offsets& group =
        out.groups.emplace_back(value_or_error(what, co_await describe_share_offsets(at, what, asked, lists_held)));
    group.group_id = asked.group_id;
    std::size_t bytes = sizeof group;
    for (const auto& topic : group.topics) {
      bytes += sizeof topic + topic.topic_name.size() + (topic.partitions.size() * sizeof(topic.partitions.front()));
      for (const auto& part : topic.partitions)
        bytes += part.unknown_tags.empty() ? 0 : part.unknown_tags[0].data.size();
    }
    if (co_await room.take(bytes, asked.group_id)) continue;
    group = {.group_id = asked.group_id, .error_code = errc::invalid_request, .error_message = response_room::refusal};
    break;
  }
  co_return out;
}

}  // namespace

rt::task<answer> describe_share_group_offsets(shard& at, request& what) {
  return serve<describe_share_group_offsets_request>(at, what, answer_describe_share_group_offsets);
}

}  // namespace moldau::broker
