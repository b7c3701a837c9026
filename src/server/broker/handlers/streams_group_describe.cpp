#include <algorithm>
#include <vector>

#include "core/wire/protocol/streams_group_describe_request.hpp"
#include "core/wire/protocol/streams_group_describe_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {
namespace {

using coord::described_streams_group;
using wire::protocol::streams_group_describe_request;
using wire::protocol::streams_group_describe_response;

/// A group, and its members' assignments in the form that a response can view.
struct streams_description {
  described_streams_group group;
  std::vector<coord::task_set> assigned = {};
};

bool may_describe_topology(shard& at, request& what, const coord::streams_topology& topology) {
  coord::name_set names = topology.required_topics();
  for (const auto& [id, part] : topology.subtopologies) {
    names.insert(part.repartition_sinks.begin(), part.repartition_sinks.end());
  }
  return std::ranges::all_of(
      names, [&](std::string_view topic) { return authorize(at, what, privileges::describe_topic, topic); });
}

rt::task<described_streams_group> describe_one_streams_group(shard& at, request& what, std::string_view id) {
  const auto refuse = [](errc code, std::string_view why = {}) {
    return described_streams_group{.error = code, .error_message = std::string(why)};
  };
  if (!coord::why_streams_groups_are_off(at.image(), at.config()).empty()) co_return refuse(errc::unsupported_version);
  if (!authorize(at, what, privileges::describe_group, id)) co_return refuse(errc::group_authorization_failed);
  if (id.empty()) co_return refuse(errc::invalid_group_id);
  auto found = co_await ask_group<described_streams_group>(
      at, id, [&](auto& coordinator, coord::instant, coord::reply<described_streams_group> reply) {
        reply(coordinator.describe_streams(id));
      });
  if (!found) co_return refuse(found.error().code);
  if (found->state.topology && !may_describe_topology(at, what, *found->state.topology)) {
    co_return refuse(errc::topic_authorization_failed, "The group has topics that the client may not describe.");
  }
  co_return *std::move(found);
}

std::vector<streams_group_describe_response::key_value> key_value_entries(const coord::text_map& from) {
  std::vector<streams_group_describe_response::key_value> out;
  out.reserve(from.size());
  for (const auto& [key, value] : from) out.push_back({.key = key, .value = value});
  return out;
}

std::vector<streams_group_describe_response::topic_info> internal_topic_entries(const coord::internal_topics& topics,
                                                                                const coord::count_by_name& sizes) {
  std::vector<streams_group_describe_response::topic_info> out;
  out.reserve(topics.size());
  for (const auto& [name, topic] : topics) {
    const auto size = sizes.find(name);
    out.push_back({.name = name,
                   .partitions = size == sizes.end() ? topic.partitions : size->second,
                   .replication_factor = topic.replication_factor,
                   .topic_configs = key_value_entries(topic.configs)});
  }
  return out;
}

/// Java's admin client fails without a topology, so a group that has none gets an empty one.
streams_group_describe_response::topology topology_entry(const described_streams_group& group) {
  streams_group_describe_response::topology out;
  auto& parts = out.subtopologies.emplace();
  if (!group.state.topology) return out;
  out.epoch = group.state.topology->epoch;
  for (const auto& [id, part] : group.state.topology->subtopologies) {
    auto& to = parts.emplace_back();
    to.subtopology_id = id;
    to.source_topics.assign(part.sources.begin(), part.sources.end());
    to.repartition_sink_topics.assign(part.repartition_sinks.begin(), part.repartition_sinks.end());
    to.state_changelog_topics = internal_topic_entries(part.changelogs, group.partitions);
    to.repartition_source_topics = internal_topic_entries(part.repartition_sources, group.partitions);
  }
  return out;
}

/// The entry views `from`, which must stay where it is.
streams_group_describe_response::described_group streams_group_entry(std::string_view id, streams_description& from) {
  using task_ids = streams_group_describe_response::task_ids;
  streams_group_describe_response::described_group out{.error_code = from.group.error, .group_id = id};
  if (!from.group.error_message.empty()) out.error_message = from.group.error_message;
  if (out.error_code != errc::none) return out;
  const coord::streams_state& state = from.group.state;
  out.group_state = state.name();
  out.group_epoch = state.epoch.value;
  out.assignment_epoch = state.target_epoch;
  out.topology = topology_entry(from.group);
  from.assigned.reserve(state.members.size());
  for (const auto& [member_id, member] : state.members) {
    const coord::streams_member_metadata& about = member.metadata;
    out.members.push_back({.member_id = member_id,
                           .member_epoch = member.current.epoch,
                           .instance_id = about.instance_id,
                           .rack_id = about.rack,
                           .client_id = about.client_id,
                           .client_host = about.client_host,
                           .topology_epoch = about.topology_epoch,
                           .process_id = about.process_id,
                           .client_tags = key_value_entries(about.tags)});
    auto& to = out.members.back();
    if (about.endpoint) {
      to.user_endpoint = streams_group_describe_response::endpoint{about.endpoint->host, about.endpoint->port};
    }
    coord::put_tasks<task_ids>(to.assignment, from.assigned.emplace_back(coord::tasks_in(member.current.assigned)));
    coord::put_tasks<task_ids>(to.target_assignment, state.target_of(member_id));
  }
  return out;
}

rt::task<streams_group_describe_response> answer_streams_group_describe(shard& at, request& what,
                                                                        const streams_group_describe_request& message) {
  // A task takes four bytes in a response, and a node of a tree in a description.
  constexpr std::size_t memory_per_encoded_byte = 24;
  const auto kept = std::make_shared<std::vector<std::unique_ptr<streams_description>>>();
  what.keep_alive = kept;
  streams_group_describe_response out;
  response_room room(at, what);
  for (const std::string_view id : message.group_ids) {
    described_streams_group found = co_await describe_one_streams_group(at, what, id);
    kept->push_back(std::make_unique<streams_description>(streams_description{.group = std::move(found)}));
    auto& to = out.groups.emplace_back(streams_group_entry(id, *kept->back()));
    if (message.include_authorized_operations && to.error_code == errc::none) {
      to.authorized_operations = authorized_operations(at, what, metadata::acl_resource::group, id);
    }
    const std::size_t bytes = to.encoded_size(what.api_version) * memory_per_encoded_byte;
    if (co_await room.take(sizeof(streams_description) + sizeof to + bytes, id)) continue;
    // An id may take a single byte, so refusing each of the rest would make a huge response too.
    to = {.error_code = errc::invalid_request, .error_message = response_room::refusal, .group_id = id};
    break;
  }
  co_return out;
}

}  // namespace

rt::task<answer> streams_group_describe(shard& at, request& what) {
  return serve<streams_group_describe_request>(at, what, answer_streams_group_describe);
}

}  // namespace moldau::broker
