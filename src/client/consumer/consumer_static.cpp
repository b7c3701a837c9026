#include <fmt/format.h>

#include <algorithm>

#include "client/consumer/consumer_impl.hpp"
#include "core/wire/protocol/describe_groups_request.hpp"
#include "core/wire/protocol/describe_groups_response.hpp"

/// A static member of a classic group gets its predecessor's assignment without a round (KIP-345). So nobody assigns a
/// topic that it has added to its subscription, or partitions that were added while the leader restarted. The member
/// compares the group's assignment with its topics, and asks for a round only if a partition has no owner.
namespace moldau::client {
namespace {

/// The partitions of all members. Empty during a round, which sees the current subscriptions and topics.
rt::task<result<std::optional<std::set<topic_partition>>>> fetch_group_assignment(std::shared_ptr<cluster> from,
                                                                                  std::string group_id) {
  using wire::protocol::describe_groups_request;
  using wire::protocol::describe_groups_response;
  const describe_groups_request request{.groups = {group_id}};
  const auto ask = [&](peer::connection& to) { return to.call<describe_groups_response>(request); };
  const auto code_of = [](const peer::reply<describe_groups_response>& response) {
    return response->groups.empty() ? errc::group_id_not_found : response->groups.front().error_code;
  };
  MOLDAU_CO_TRY_ASSIGN(const auto response,
                       co_await from->with_retries(destination::coordinator(group_id), ask, code_of));
  const errc code = code_of(response);
  if (code != errc::none && code != errc::group_id_not_found) co_return fail(code, "the group can't be described");
  std::optional<std::set<topic_partition>> out;
  // A group of KIP-848 with classic members isn't found. Its coordinator follows the subscriptions itself.
  if (code != errc::none || response->groups.front().group_state != "Stable") co_return out;
  out.emplace();
  for (const auto& member : response->groups.front().members) {
    MOLDAU_CO_TRY_ASSIGN(const member_assignment part, decode_assignment(member.member_assignment));
    out->insert(part.partitions.begin(), part.partitions.end());
  }
  co_return out;
}

std::map<std::string, std::size_t> count_partitions(const group_subscription& group, const cluster_view& view) {
  std::map<std::string, std::size_t> out;
  const auto add = [&](const std::string& name) {
    const topic_view* const topic = view.topic(name);
    if (topic != nullptr && topic->code == errc::none) out[name] = topic->partitions.size();
  };
  for (const std::string& name : group.topics) add(name);
  for (const auto& [name, topic] : group.divided) add(name);
  return out;
}

}  // namespace

/// Again after each change of the topics: the leader doesn't watch a topic that it hasn't heard of.
bool consumer::impl::needs_assignment_check(const group_subscription& group) const {
  return group.may_have_inherited && group.session->is_stable() &&
         group.checked_partitions != count_partitions(group, cluster_->view());
}

rt::task<void> consumer::impl::check_inherited_assignment(std::shared_ptr<group_subscription> group) {
  const auto who = group->session->who();
  const auto counts = count_partitions(*group, cluster_->view());
  const auto owned = co_await fetch_group_assignment(cluster_, *options_.group_id);
  if (group->is_leaving() || group->session->who() != who || (!owned && may_retry(owned.error().code))) co_return;
  group->checked_partitions = counts;
  if (!owned) {
    group->session->rejoin("a static member can't check the assignment: " + owned.error().message);
    co_return;
  }
  if (!*owned) co_return;
  for (const auto& [name, count] : counts) {
    for (std::size_t index = 0; index < count; ++index) {
      if ((*owned)->contains({name, partition_id(static_cast<std::int32_t>(index))})) continue;
      group->session->rejoin(fmt::format("partition {} of '{}' is assigned to nobody", index, name));
      co_return;
    }
  }
}

}  // namespace moldau::client
