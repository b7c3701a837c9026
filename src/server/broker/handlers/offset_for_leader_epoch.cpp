#include "core/wire/protocol/offset_for_leader_epoch_request.hpp"
#include "core/wire/protocol/offset_for_leader_epoch_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/partition_calls.hpp"
#include "server/broker/serve.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::offset_for_leader_epoch_request;
using wire::protocol::offset_for_leader_epoch_response;

struct epoch_lookup {
  leader_epoch current = no_leader_epoch;
  leader_epoch wanted = no_leader_epoch;
  offset_for_leader_epoch_response::epoch_end_offset* answer = nullptr;
};

rt::task<void> find_epoch_end(replica::partition* partition, epoch_lookup& what) {
  if (partition == nullptr) {
    what.answer->error_code = errc::not_leader_or_follower;
    co_return;
  }
  if (auto known = partition->check_epoch(what.current); !known) {
    what.answer->error_code = known.error().code;
    co_return;
  }
  const storage::epoch_end end = partition->end_offset_for_epoch(what.wanted);
  what.answer->leader_epoch = end.epoch;
  what.answer->end_offset = end.end_offset;
}

rt::task<offset_for_leader_epoch_response> answer_offset_for_leader_epoch(
    shard& at, request& what, const offset_for_leader_epoch_request& message) {
  offset_for_leader_epoch_response out;
  out.topics.reserve(message.topics.size());
  partition_calls<epoch_lookup> calls(at);
  const bool is_broker = has_cluster_privilege(at, what, privileges::cluster_action);
  for (const auto& topic : message.topics) {
    auto& to = out.topics.emplace_back();
    to.topic = topic.topic;
    to.partitions.reserve(topic.partitions.size());
    const topic_view* known = at.find_topic(topic.topic);
    const bool is_allowed = is_broker || authorize(at, what, privileges::describe_topic, topic.topic);
    for (const auto& wanted : topic.partitions) {
      auto& answer = to.partitions.emplace_back();
      answer.partition = wanted.partition;
      if (!is_allowed) {
        answer.error_code = errc::topic_authorization_failed;
      } else if (!calls.add(known, wanted.partition, {wanted.current_leader_epoch, wanted.leader_epoch, &answer})) {
        answer.error_code = errc::unknown_topic_or_partition;
      }
    }
  }
  co_await calls.run(find_epoch_end);
  co_return out;
}

}  // namespace

rt::task<answer> offset_for_leader_epoch(shard& at, request& what) {
  return serve<offset_for_leader_epoch_request>(at, what, answer_offset_for_leader_epoch);
}

}  // namespace moldau::broker
