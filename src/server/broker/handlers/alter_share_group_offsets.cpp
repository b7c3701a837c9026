#include <map>

#include "core/wire/protocol/alter_share_group_offsets_request.hpp"
#include "core/wire/protocol/alter_share_group_offsets_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/share/new_group.hpp"
#include "server/broker/share/share_service.hpp"
#include "server/broker/share/state_calls.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::alter_share_group_offsets_request;
using wire::protocol::alter_share_group_offsets_response;

rt::task<result<alter_share_group_offsets_response>> reset_share_group(
    shard& at, request& what, const alter_share_group_offsets_request& message) {
  MOLDAU_CO_TRY(check_share_group(at, what, privileges::read_group, message.group_id));
  MOLDAU_CO_TRY(co_await store_new_group_settings(at, message.group_id));
  alter_share_group_offsets_response out;
  std::map<topic_id_partition, offset> starts;
  for (const auto& topic : message.topics) {
    const bool is_allowed = authorize(at, what, privileges::read_topic, topic.topic_name);
    const topic_view* known = is_allowed ? at.find_topic(topic.topic_name) : nullptr;
    auto& to = out.responses.emplace_back();
    to.topic_name = topic.topic_name;
    if (known != nullptr) to.topic_id = known->id;
    for (const auto& wanted : topic.partitions) {
      auto& part = to.partitions.emplace_back();
      part.partition_index = wanted.partition_index;
      if (!is_allowed) {
        deny(part, what, privileges::read_topic);
      } else if (known == nullptr || !known->has_partition(wanted.partition_index)) {
        part.error_code = errc::unknown_topic_or_partition;
      } else if (known->fences_mirror(what.client_id)) {
        part.error_code = errc::policy_violation;
      } else if (wanted.start_offset < no_offset) {
        part.error_code = errc::invalid_request;
      } else {
        starts[{known->id, wanted.partition_index}] = wanted.start_offset;
      }
    }
  }
  using begun = result<coord::share_work>;
  MOLDAU_CO_TRY_ASSIGN(
      const begun work,
      co_await ask_group<begun>(at, message.group_id, [&](auto& coordinator, coord::instant now, auto reply) {
        coordinator.reset_share_offsets(message.group_id, starts, now, std::move(reply));
      }));
  if (!work) co_return std::unexpected(work.error());
  MOLDAU_CO_TRY_ASSIGN(const coord::topic_errors failed, co_await run_share_work(at, *work));
  co_await at.world().sleep_for(share_state_lease);
  for (auto& topic : out.responses) {
    const auto failure = failed.find(topic.topic_id);
    for (auto& part : topic.partitions) {
      if (failure != failed.end() && part.error_code == errc::none) part.error_code = failure->second;
    }
  }
  co_return out;
}

rt::task<alter_share_group_offsets_response> answer_alter_share_group_offsets(
    shard& at, request& what, const alter_share_group_offsets_request& message) {
  co_return value_or_error(what, co_await reset_share_group(at, what, message));
}

}  // namespace

rt::task<answer> alter_share_group_offsets(shard& at, request& what) {
  return serve<alter_share_group_offsets_request>(at, what, answer_alter_share_group_offsets);
}

}  // namespace moldau::broker
