#include "server/coord/streams/streams_response.hpp"

#include <fmt/format.h>

#include "server/metadata/image.hpp"

namespace moldau::coord {

hosted_partitions input_partitions(const streams_state& state, const streams_member& member,
                                   const metadata::image& image) {
  hosted_partitions out;
  if (!state.topology) return out;
  for (const auto& [task, epoch] : member.current.assigned) {
    const auto part = state.topology->subtopologies.find(task.subtopology);
    if (part == state.topology->subtopologies.end()) continue;
    partitions_by_topic& to = task.role == task_role::active ? out.active : out.standby;
    const auto add = [&](const std::string& name) {
      // The inputs of a subtopology may differ in size.
      const metadata::topic* topic = image.find_topic(name);
      if (topic != nullptr && topic->find(task.partition) != nullptr) to[name].insert(task.partition);
    };
    for (const std::string& name : part->second.sources) add(name);
    for (const auto& [name, topic] : part->second.repartition_sources) add(name);
  }
  return out;
}

endpoint_map endpoints_of(const streams_state& state, const metadata::image& image) {
  endpoint_map out;
  for (const auto& [id, member] : state.members) {
    if (!member.metadata.endpoint) continue;
    hosted_partitions& hosted = out[*member.metadata.endpoint];
    hosted_partitions own = input_partitions(state, member, image);
    for (auto& [name, partitions] : own.active) hosted.active[name].merge(partitions);
    for (auto& [name, partitions] : own.standby) hosted.standby[name].merge(partitions);
  }
  return out;
}

internal_topics next_topics_to_create(const topology_plan& plan) {
  // A controller refuses a request for more.
  constexpr std::int64_t partitions_max = 10'000;
  internal_topics out;
  std::int64_t partitions = 0;
  for (const auto& topic : plan.topics_to_create) {
    partitions += topic.second.partitions;
    if (partitions > partitions_max && !out.empty()) break;
    out.insert(out.end(), topic);
  }
  return out;
}

void add_group_statuses(streams_heartbeat_result& to, streams_group& group, const topology_plan& plan) {
  const std::int32_t own_epoch = group.find(to.member_id)->metadata.topology_epoch;
  if (const std::int32_t epoch = group.state().topology->epoch; own_epoch < epoch) {
    to.statuses.push_back(
        {streams_status::kind::stale_topology,
         fmt::format("The group's topology has epoch {}, but the member's has {}.", epoch, own_epoch)});
  }
  if (plan.obstacle) to.statuses.push_back(*plan.obstacle);
  if (const auto& requester = group.transient().shutdown_requester) {
    to.statuses.push_back({streams_status::kind::shutdown_application,
                           fmt::format("Member {:.200} has asked all instances to shut down.", *requester)});
  }
}

}  // namespace moldau::coord
