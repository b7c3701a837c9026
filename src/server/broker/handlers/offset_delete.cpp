#include <vector>

#include "core/wire/protocol/offset_delete_request.hpp"
#include "core/wire/protocol/offset_delete_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::offset_delete_request;
using wire::protocol::offset_delete_response;

rt::task<offset_delete_response> answer_offset_delete(shard& at, request& what, const offset_delete_request& message) {
  if (!authorize(at, what, privileges::delete_group, message.group_id)) {
    co_return offset_delete_response{.error_code = errc::group_authorization_failed};
  }
  offset_delete_response out;
  out.topics.reserve(message.topics.size());
  coord::delete_offsets_request wanted{.group = message.group_id, .partitions = {}};
  std::vector<errc*> answers;
  for (const auto& topic : message.topics) {
    auto& to = out.topics.emplace_back();
    to.name = topic.name;
    to.partitions.reserve(topic.partitions.size());
    const topic_view* known = at.find_topic(topic.name);
    const bool is_allowed = authorize(at, what, privileges::read_topic, topic.name);
    for (const auto& one : topic.partitions) {
      auto& answer = to.partitions.emplace_back();
      answer.partition_index = one.partition_index;
      if (!is_allowed) {
        answer.error_code = errc::topic_authorization_failed;
        continue;
      }
      if (known == nullptr || !known->has_partition(one.partition_index)) {
        answer.error_code = errc::unknown_topic_or_partition;
        continue;
      }
      wanted.partitions.emplace_back(topic.name, one.partition_index);
      answers.push_back(&answer.error_code);
    }
  }
  const auto done = co_await ask_group<coord::commit_result>(
      at, message.group_id, [&](auto& coordinator, coord::instant now, coord::reply<coord::commit_result> reply) {
        coordinator.delete_offsets(wanted, now, std::move(reply));
      });
  out.error_code = done ? done->error : done.error().code;
  if (out.error_code != errc::none) {
    out.topics.clear();
    co_return out;
  }
  for (std::size_t i = 0; i < answers.size(); ++i) *answers[i] = done->offsets[i];
  co_return out;
}

}  // namespace

rt::task<answer> offset_delete(shard& at, request& what) {
  return serve<offset_delete_request>(at, what, answer_offset_delete);
}

}  // namespace moldau::broker
