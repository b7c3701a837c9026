// Describes streams groups (KIP-1071).
#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "client/admin/admin_impl.hpp"
#include "core/wire/protocol/streams_group_describe_request.hpp"
#include "core/wire/protocol/streams_group_describe_response.hpp"

namespace moldau::client {
namespace {

using streams_description = wire::protocol::streams_group_describe_response;
/// The topics that each subtopology reads.
using subtopology_inputs = std::map<std::string_view, std::vector<std::string>>;

subtopology_inputs inputs_by_subtopology(const streams_description::described_group& group) {
  subtopology_inputs out;
  if (!group.topology || !group.topology->subtopologies) return out;
  for (const auto& part : *group.topology->subtopologies) {
    std::vector<std::string>& topics = out[part.subtopology_id];
    for (const std::string_view name : part.source_topics) topics.emplace_back(name);
    for (const auto& topic : part.repartition_source_topics) topics.emplace_back(topic.name);
  }
  return out;
}

/// The inputs of a subtopology may differ in size, so a task may have no partition in some of them.
std::vector<topic_partition> active_partitions(const streams_description::assignment& tasks,
                                               const subtopology_inputs& inputs,
                                               const outcomes<std::string, described_topic>& topics) {
  std::vector<topic_partition> out;
  for (const auto& entry : tasks.active_tasks) {
    const auto part = inputs.find(entry.subtopology_id);
    if (part == inputs.end()) continue;
    for (const std::string& name : part->second) {
      const auto topic = topics.find(name);
      if (topic == topics.end() || !topic->second) continue;
      for (const partition_id id : entry.partitions) {
        if (std::cmp_less(id.value(), topic->second->partitions.size())) out.push_back({name, id});
      }
    }
  }
  std::ranges::sort(out);
  return out;
}

}  // namespace

rt::task<result<described_group>> admin::impl::describe_streams_group(call_token call, std::string id,
                                                                      describe_options with) {
  wire::protocol::streams_group_describe_request request;
  request.group_ids.emplace_back(id);
  request.include_authorized_operations = with.authorized_operations;
  auto ask = plainly<streams_description>(std::move(request));
  const auto code_of = [](const auto& got) {
    return got->groups.empty() ? errc::group_id_not_found : got->groups.front().error_code;
  };
  const auto got = co_await ask_coordinator<streams_description>(call, id, std::move(ask), code_of);
  const errc code = got ? code_of(*got) : got.error().code;
  if (code == errc::group_id_not_found || code == errc::unsupported_version) {
    co_return fail(errc::group_id_not_found, fmt::format("there is no group '{}'", id));
  }
  if (!got) co_return std::unexpected(got.error());
  const auto& found = (*got)->groups.front();
  MOLDAU_CO_TRY(outcome_of(code, found.error_message, id));
  described_group out{.id = id,
                      .state = std::string(found.group_state),
                      .protocol_type = "streams",
                      .coordinator = cluster_->coordinator_id(id),
                      .authorized_operations = operations_of(found.authorized_operations),
                      .type = "streams",
                      .epoch = found.group_epoch,
                      .assignment_epoch = found.assignment_epoch};
  const subtopology_inputs inputs = inputs_by_subtopology(found);
  std::set<std::string> names;
  for (const auto& [part, topics] : inputs) names.insert(topics.begin(), topics.end());
  if (found.members.empty()) co_return out;
  std::vector<std::string> wanted(names.begin(), names.end());
  MOLDAU_CO_TRY_ASSIGN(const auto topics, co_await describe_topics(call, std::move(wanted), {}));
  for (const auto& [name, topic] : topics) {
    if (!topic && topic.error().code != errc::unknown_topic_or_partition) co_return std::unexpected(topic.error());
  }
  for (const auto& member : found.members) {
    out.members.push_back({.id = std::string(member.member_id),
                           .instance_id = std::optional<std::string>(member.instance_id),
                           .client_id = std::string(member.client_id),
                           .host = std::string(member.client_host),
                           .assignment = active_partitions(member.assignment, inputs, topics),
                           .epoch = member.member_epoch,
                           .target_assignment = active_partitions(member.target_assignment, inputs, topics),
                           .is_classic = member.is_classic});
  }
  co_return out;
}

}  // namespace moldau::client
