// Describes groups of the consumer protocol (KIP-848).
#include <fmt/format.h>

#include <algorithm>

#include "client/admin/admin_impl.hpp"
#include "core/wire/protocol/consumer_group_describe_request.hpp"
#include "core/wire/protocol/consumer_group_describe_response.hpp"

namespace moldau::client {
namespace {

std::vector<topic_partition> described_partitions(
    const wire::protocol::consumer_group_describe_response::assignment& from) {
  std::vector<topic_partition> out;
  for (const auto& topic : from.topic_partitions) {
    for (const partition_id partition : topic.partitions) out.push_back({std::string(topic.topic_name), partition});
  }
  std::ranges::sort(out);
  return out;
}

}  // namespace

rt::task<result<described_group>> admin::impl::describe_consumer_group(call_token call, std::string id,
                                                                       describe_options with) {
  using wire::protocol::consumer_group_describe_response;
  wire::protocol::consumer_group_describe_request request;
  request.group_ids.emplace_back(id);
  request.include_authorized_operations = with.authorized_operations;
  auto ask = plainly<consumer_group_describe_response>(std::move(request));
  const auto judge = [](const auto& got) { return got->groups.empty() ? errc::none : got->groups.front().error_code; };
  const auto answer = co_await ask_coordinator<consumer_group_describe_response>(call, id, std::move(ask), judge);
  const errc code = !answer                     ? answer.error().code
                    : (*answer)->groups.empty() ? errc::group_id_not_found
                                                : (*answer)->groups.front().error_code;
  if (code == errc::group_id_not_found || code == errc::unsupported_version) {
    co_return fail(errc::group_id_not_found, fmt::format("there is no group '{}'", id));
  }
  if (!answer) co_return std::unexpected(answer.error());
  const auto& found = (*answer)->groups.front();
  MOLDAU_CO_TRY(outcome_of(code, found.error_message, id));
  described_group out{.id = id,
                      .state = std::string(found.group_state),
                      .protocol_type = "consumer",
                      .protocol = std::string(found.assignor_name),
                      .coordinator = cluster_->coordinator_id(id),
                      .authorized_operations = operations_of(found.authorized_operations),
                      .type = "consumer",
                      .epoch = found.group_epoch,
                      .assignment_epoch = found.assignment_epoch};
  for (const auto& member : found.members) {
    out.members.push_back({.id = std::string(member.member_id),
                           .instance_id = std::optional<std::string>(member.instance_id),
                           .client_id = std::string(member.client_id),
                           .host = std::string(member.client_host),
                           .assignment = described_partitions(member.assignment),
                           .epoch = member.member_epoch,
                           .target_assignment = described_partitions(member.target_assignment),
                           .is_classic = member.member_type == 0});
  }
  co_return out;
}

}  // namespace moldau::client
