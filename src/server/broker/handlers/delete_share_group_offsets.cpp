#include <set>

#include "core/wire/protocol/delete_share_group_offsets_request.hpp"
#include "core/wire/protocol/delete_share_group_offsets_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/share/state_calls.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::delete_share_group_offsets_request;
using wire::protocol::delete_share_group_offsets_response;

rt::task<result<delete_share_group_offsets_response>> delete_share_topics(
    shard& at, request& what, const delete_share_group_offsets_request& message) {
  MOLDAU_CO_TRY(check_share_group(at, what, privileges::delete_group, message.group_id));
  delete_share_group_offsets_response out;
  std::set<topic_id> topics;
  for (const auto& topic : message.topics) {
    auto& part = out.responses.emplace_back();
    part.topic_name = topic.topic_name;
    if (!authorize(at, what, privileges::read_topic, topic.topic_name)) {
      deny(part, what, privileges::read_topic);
    } else if (const topic_view* known = at.find_topic(topic.topic_name)) {
      topics.insert(part.topic_id = known->id);
    } else {
      part.error_code = errc::unknown_topic_or_partition;
    }
  }
  MOLDAU_CO_TRY_ASSIGN(const coord::topic_errors outcomes,
                       co_await delete_share_state(at, message.group_id, std::move(topics)));
  co_await at.world().sleep_for(share_state_lease);
  for (auto& part : out.responses) {
    if (part.error_code != errc::none) continue;
    const auto outcome = outcomes.find(part.topic_id);
    part.error_code = outcome == outcomes.end() ? errc::unknown_topic_or_partition : outcome->second;
    if (outcome == outcomes.end()) part.error_message = "The group has no offsets in this topic.";
  }
  co_return out;
}

rt::task<delete_share_group_offsets_response> answer_delete_share_group_offsets(
    shard& at, request& what, const delete_share_group_offsets_request& message) {
  co_return value_or_error(what, co_await delete_share_topics(at, what, message));
}

}  // namespace

rt::task<answer> delete_share_group_offsets(shard& at, request& what) {
  return serve<delete_share_group_offsets_request>(at, what, answer_delete_share_group_offsets);
}

}  // namespace moldau::broker
