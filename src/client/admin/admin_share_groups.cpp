// Describes share groups (KIP-932), and lists, alters and deletes their offsets.
#include <fmt/format.h>

#include <algorithm>

#include "client/admin/admin_impl.hpp"
#include "core/wire/protocol/alter_share_group_offsets_request.hpp"
#include "core/wire/protocol/alter_share_group_offsets_response.hpp"
#include "core/wire/protocol/delete_share_group_offsets_request.hpp"
#include "core/wire/protocol/delete_share_group_offsets_response.hpp"
#include "core/wire/protocol/describe_share_group_offsets_request.hpp"
#include "core/wire/protocol/describe_share_group_offsets_response.hpp"
#include "core/wire/protocol/share_group_describe_request.hpp"
#include "core/wire/protocol/share_group_describe_response.hpp"

namespace moldau::client {
namespace {

constexpr auto first_group_code = [](const auto& got) {
  return got->groups.empty() ? errc::none : got->groups.front().error_code;
};
constexpr auto top_level_code = [](const auto& got) { return got->error_code; };

result<void> share_group_outcome(errc code, const std::optional<std::string_view>& words, const std::string& group) {
  if (code == errc::non_empty_group) return fail(code, fmt::format("group '{}' has members: stop them first", group));
  return outcome_of(code, words, fmt::format("share group '{}'", group));
}

template <typename Partition>
result<void> share_partition_outcome(std::string_view topic, const Partition& got) {
  return outcome_of(got.error_code, got.error_message,
                    fmt::format("partition {} of '{}'", got.partition_index.value(), topic));
}

group_member_info share_member_info(const wire::protocol::share_group_describe_response::member& member) {
  group_member_info out{.id = std::string(member.member_id),
                        .client_id = std::string(member.client_id),
                        .host = std::string(member.client_host),
                        .epoch = member.member_epoch,
                        .is_classic = false};
  for (const auto& topic : member.assignment.topic_partitions) {
    for (const partition_id id : topic.partitions) out.assignment.push_back({std::string(topic.topic_name), id});
  }
  std::ranges::sort(out.assignment);
  return out;
}

}  // namespace

rt::task<result<described_group>> admin::impl::describe_share_group(call_token call, std::string id,
                                                                    describe_options with) {
  using response = wire::protocol::share_group_describe_response;
  wire::protocol::share_group_describe_request request;
  request.group_ids.emplace_back(id);
  request.include_authorized_operations = with.authorized_operations;
  auto ask = plainly<response>(std::move(request));
  const auto got = co_await ask_coordinator<response>(call, id, std::move(ask), first_group_code);
  const errc code = !got                     ? got.error().code
                    : (*got)->groups.empty() ? errc::group_id_not_found
                                             : first_group_code(*got);
  if (code == errc::group_id_not_found || code == errc::unsupported_version) {
    co_return fail(errc::group_id_not_found, fmt::format("there is no group '{}'", id));
  }
  if (!got) co_return std::unexpected(got.error());
  const auto& found = (*got)->groups.front();
  MOLDAU_CO_TRY(share_group_outcome(code, found.error_message, id));
  described_group out{.id = id,
                      .state = std::string(found.group_state),
                      .protocol_type = "share",
                      .protocol = std::string(found.assignor_name),
                      .coordinator = cluster_->coordinator_id(id),
                      .authorized_operations = operations_of(found.authorized_operations),
                      .type = "share",
                      .epoch = found.group_epoch,
                      .assignment_epoch = found.assignment_epoch};
  for (const auto& member : found.members) out.members.push_back(share_member_info(member));
  co_return out;
}

rt::task<result<outcomes<topic_partition, share_offset>>> admin::impl::share_group_offsets(call_token call,
                                                                                           std::string group) {
  using response = wire::protocol::describe_share_group_offsets_response;
  const auto self = shared_from_this();
  wire::protocol::describe_share_group_offsets_request request;
  request.groups.push_back({.group_id = group, .topics = std::nullopt});
  auto ask = plainly<response>(std::move(request));
  MOLDAU_CO_TRY_ASSIGN(const auto got,
                       co_await ask_coordinator<response>(call, group, std::move(ask), first_group_code));
  if (got->groups.empty()) co_return fail(errc::malformed, fmt::format("the response lacks group '{}'", group));
  const auto& found = got->groups.front();
  MOLDAU_CO_TRY(share_group_outcome(found.error_code, found.error_message, group));
  outcomes<topic_partition, share_offset> out;
  for (const auto& topic : found.topics) {
    for (const auto& one : topic.partitions) {
      share_offset at;
      if (one.start_offset >= offset(0)) at.start = one.start_offset;
      if (one.lag >= 0) at.lag = one.lag;
      const auto outcome = share_partition_outcome(topic.topic_name, one);
      out[{std::string(topic.topic_name), one.partition_index}] =
          outcome ? result<share_offset>(at) : std::unexpected(outcome.error());
    }
  }
  co_return out;
}

rt::task<result<share_backlogs>> admin::impl::share_group_backlogs(call_token call, std::string group) {
  using response = wire::protocol::describe_share_group_offsets_response;
  const auto self = shared_from_this();
  wire::protocol::describe_share_group_offsets_request request;
  request.groups.push_back({.group_id = group, .topics = std::nullopt});
  request.unknown_tags.push_back({.tag = wire::share_backlog_tag, .data = {}});
  auto ask = plainly<response>(std::move(request));
  MOLDAU_CO_TRY_ASSIGN(const auto got,
                       co_await ask_coordinator<response>(call, group, std::move(ask), first_group_code));
  if (got->groups.empty()) co_return fail(errc::malformed, fmt::format("the response lacks group '{}'", group));
  const auto& found = got->groups.front();
  MOLDAU_CO_TRY(share_group_outcome(found.error_code, found.error_message, group));
  share_backlogs out;
  for (const auto& topic : found.topics) {
    for (const auto& one : topic.partitions) {
      MOLDAU_CO_TRY(share_partition_outcome(topic.topic_name, one));
      if (one.start_offset < offset(0)) continue;
      auto& backlog = out[{std::string(topic.topic_name), one.partition_index}];
      const auto field = std::ranges::find(one.unknown_tags, wire::share_backlog_tag, &wire::unknown_tag::tag);
      if (field != one.unknown_tags.end()) backlog = wire::share_backlog::decode(field->data);
    }
  }
  co_return out;
}

rt::task<result<outcomes<topic_partition>>> admin::impl::alter_share_group_offsets(
    call_token call, std::string group, std::map<topic_partition, offset> offsets) {
  using response = wire::protocol::alter_share_group_offsets_response;
  const auto self = shared_from_this();
  wire::protocol::alter_share_group_offsets_request request{.group_id = group};
  for (const auto& [partition, start] : offsets) {
    if (request.topics.empty() || request.topics.back().topic_name != partition.topic) {
      request.topics.push_back({.topic_name = partition.topic});
    }
    request.topics.back().partitions.push_back({.partition_index = partition.partition, .start_offset = start});
  }
  const auto alter = [&]() -> rt::task<result<outcomes<topic_partition>>> {
    auto ask = plainly<response>(request);
    MOLDAU_CO_TRY_ASSIGN(const auto got,
                         co_await ask_coordinator<response>(call, group, std::move(ask), top_level_code));
    MOLDAU_CO_TRY(share_group_outcome(got->error_code, got->error_message, group));
    outcomes<topic_partition> out;
    for (const auto& topic : got->responses) {
      for (const auto& one : topic.partitions) {
        out[{std::string(topic.topic_name), one.partition_index}] = share_partition_outcome(topic.topic_name, one);
      }
    }
    co_return out;
  };
  co_return co_await retry_for_new_partitions(call, alter);
}

rt::task<result<outcomes<std::string>>> admin::impl::delete_share_group_offsets(call_token call, std::string group,
                                                                                std::vector<std::string> topics) {
  using response = wire::protocol::delete_share_group_offsets_response;
  const auto self = shared_from_this();
  wire::protocol::delete_share_group_offsets_request request{.group_id = group};
  for (const std::string& topic : topics) request.topics.push_back({.topic_name = topic});
  auto ask = plainly<response>(std::move(request));
  MOLDAU_CO_TRY_ASSIGN(const auto got, co_await ask_coordinator<response>(call, group, std::move(ask), top_level_code));
  MOLDAU_CO_TRY(share_group_outcome(got->error_code, got->error_message, group));
  outcomes<std::string> out;
  for (const auto& topic : got->responses) {
    out[std::string(topic.topic_name)] = outcome_of(topic.error_code, topic.error_message, topic.topic_name);
  }
  co_return out;
}

}  // namespace moldau::client
