#include "server/coord/streams/streams_request.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/config/text.hpp"
#include "core/wire/coordinator/streams_group_topology_value.hpp"
#include "core/wire/protocol/streams_group_heartbeat_request.hpp"
#include "server/coord/streams/streams_records.hpp"

namespace moldau::coord {
namespace {

using streams_message = wire::protocol::streams_group_heartbeat_request;
using topology_to_store = wire::coordinator::streams_group_topology_value;

/// Why the request is invalid; empty if it is valid. Task offsets are hints for an assignor, and are ignored.
std::string_view find_streams_mistake(const streams_message& message) {
  if (config::trimmed(message.member_id).empty()) return "MemberId can't be empty.";
  if (config::trimmed(message.group_id).empty()) return "GroupId can't be empty.";
  if (message.rack_id && config::trimmed(*message.rack_id).empty()) return "RackId can't be empty.";
  if (message.instance_id && config::trimmed(*message.instance_id).empty()) return "InstanceId can't be empty.";
  if (message.member_epoch < static_leave_epoch) return "MemberEpoch is invalid.";
  if (message.member_epoch == static_leave_epoch && !message.instance_id) return "InstanceId can't be null.";
  const bool is_joining = message.member_epoch == 0;
  if (message.topology.has_value() != is_joining) return "A member sends its topology when it joins, and only then.";
  if (is_joining && message.rebalance_timeout_ms < 0) return "RebalanceTimeoutMs must be provided in first request.";
  for (const auto* tasks : {&message.active_tasks, &message.standby_tasks, &message.warmup_tasks}) {
    if (is_joining && (!*tasks || !(*tasks)->empty())) return "A member that joins must send empty lists of tasks.";
    if (tasks->has_value() != message.active_tasks.has_value()) {
      return "A heartbeat has all three lists of tasks, or none.";
    }
    if (*tasks && !are_within_task_limits(**tasks)) return "The member's tasks exceed the limits of a topology.";
  }
  return {};
}

std::vector<topology_to_store::topic_info> topics_to_store(const std::vector<streams_message::topic_info>& topics) {
  std::vector<topology_to_store::topic_info> out;
  out.reserve(topics.size());
  for (const auto& topic : topics) {
    out.push_back({.name = topic.name, .partitions = topic.partitions, .replication_factor = topic.replication_factor});
    for (const auto& config : topic.topic_configs) out.back().topic_configs.push_back({config.key, config.value});
  }
  return out;
}

topology_to_store as_stored(const streams_message::topology_data& topology) {
  topology_to_store out{.epoch = topology.epoch};
  for (const auto& part : topology.subtopologies) {
    out.subtopologies.push_back({.subtopology_id = part.subtopology_id,
                                 .source_topics = part.source_topics,
                                 .source_topic_regex = part.source_topic_regex,
                                 .state_changelog_topics = topics_to_store(part.state_changelog_topics),
                                 .repartition_sink_topics = part.repartition_sink_topics,
                                 .repartition_source_topics = topics_to_store(part.repartition_source_topics)});
    for (const auto& group : part.copartition_groups) {
      out.subtopologies.back().copartition_groups.push_back(
          {group.source_topics, group.source_topic_regex, group.repartition_source_topics});
    }
  }
  return out;
}

}  // namespace

result<streams_request> streams_request::parse(const streams_message& message, const caller& from) {
  if (const std::string_view mistake = find_streams_mistake(message); !mistake.empty()) {
    return fail(errc::invalid_request, std::string(mistake));
  }
  streams_request out{.message = message, .from = from};
  if (message.topology) {
    MOLDAU_TRY_ASSIGN(out.topology, streams_topology::parse(as_stored(*message.topology)));
  }
  if (message.active_tasks) {
    task_set& tasks = out.reported.emplace();
    add_tasks(tasks, *message.active_tasks, task_role::active);
    add_tasks(tasks, *message.standby_tasks, task_role::standby);
    add_tasks(tasks, *message.warmup_tasks, task_role::warmup);
  }
  return out;
}

record streams_request::topology_record() const {
  return streams_records::of_topology(message.group_id, as_stored(*message.topology));
}

streams_member_metadata streams_request::updated(streams_member_metadata metadata) const {
  metadata.client_id = from.client_id;
  metadata.client_host = from.client_host;
  if (message.instance_id) metadata.instance_id = *message.instance_id;
  if (message.rack_id) metadata.rack = *message.rack_id;
  if (message.rebalance_timeout_ms >= 0) metadata.rebalance_timeout_ms = message.rebalance_timeout_ms;
  if (topology) metadata.topology_epoch = topology->epoch;
  if (message.process_id) metadata.process_id = *message.process_id;
  if (message.user_endpoint) {
    metadata.endpoint = user_endpoint{std::string(message.user_endpoint->host), message.user_endpoint->port};
  }
  if (message.client_tags) {
    metadata.tags.clear();
    for (const auto& tag : *message.client_tags) metadata.tags[std::string(tag.key)] = tag.value;
  }
  return metadata;
}

result<void> streams_request::check_epoch(const streams_assignment& current) const {
  const std::int32_t epoch = message.member_epoch;
  if (epoch == 0 || epoch == current.epoch) return {};
  // The response with the new epoch may have been lost.
  const auto is_held = [&](const streams_task& task) { return current.holds(task); };
  if (epoch < current.epoch && epoch == current.previous_epoch && reported && std::ranges::all_of(*reported, is_held)) {
    return {};
  }
  return fail(
      errc::fenced_member_epoch,
      fmt::format("The member's epoch is {}, not {}. It must abandon all its tasks and rejoin.", current.epoch, epoch));
}

result<void> streams_request::check_tasks(const topology_plan& plan, const streams_assignment& current) const {
  if (!reported || plan.obstacle) return {};
  for (const streams_task& task : *reported) {
    const auto part = plan.tasks.find(task.subtopology);
    const std::int32_t partition = task.partition.value();
    // A task that is the member's may be left from a topic that was re-created with fewer partitions.
    if ((part != plan.tasks.end() && partition >= 0 && partition < part->second) || current.holds(task)) continue;
    return fail(errc::invalid_request, fmt::format("The topology has no task {}_{}.", task.subtopology, partition));
  }
  return {};
}

}  // namespace moldau::coord
