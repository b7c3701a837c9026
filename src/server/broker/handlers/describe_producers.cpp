#include <set>
#include <string_view>
#include <utility>

#include "core/base/topic_name.hpp"
#include "core/wire/protocol/describe_producers_request.hpp"
#include "core/wire/protocol/describe_producers_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/partition_calls.hpp"
#include "server/broker/serve.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::describe_producers_request;
using wire::protocol::describe_producers_response;

struct described_partition {
  describe_producers_response::partition_response* answer = nullptr;
};

rt::task<void> describe(replica::partition* partition, described_partition& what) {
  if (partition == nullptr) {
    what.answer->error_code = errc::not_leader_or_follower;
    co_return;
  }
  for (const storage::producer_description& one : partition->log().describe_producers()) {
    auto& to = what.answer->active_producers.emplace_back();
    to.producer_id = one.producer_id;
    to.producer_epoch = one.producer_epoch.value();
    to.last_sequence = one.last_sequence;
    to.last_timestamp = one.last_timestamp_ms;
    to.coordinator_epoch = one.coordinator_epoch;
    to.current_txn_start_offset = one.current_txn_start_offset;
  }
}

rt::task<describe_producers_response> answer_describe_producers(shard& at, request& what,
                                                                const describe_producers_request& message) {
  describe_producers_response out;
  out.topics.reserve(message.topics.size());
  partition_calls<described_partition> calls(at);
  // Once each: what one partition has to tell may be many times what it takes to name it.
  std::set<std::pair<std::string_view, partition_id>> seen;
  for (const auto& topic : message.topics) {
    auto& to = out.topics.emplace_back();
    to.name = topic.name;
    to.partitions.reserve(topic.partition_indexes.size());
    const auto mistake = base::topic_name_mistake(topic.name);
    const topic_view* known = mistake ? nullptr : at.find_topic(topic.name);
    const bool is_denied = !mistake && !authorize(at, what, privileges::read_topic, topic.name);
    for (const partition_id partition : topic.partition_indexes) {
      if (!seen.emplace(topic.name, partition).second) continue;
      auto& answer = to.partitions.emplace_back();
      answer.partition_index = partition;
      if (mistake) {
        answer.error_code = errc::invalid_topic_exception;
        // It repeats the name: told with every partition, it would make a huge answer of a small request.
        if (to.partitions.size() == 1) answer.error_message = what.arena.store(std::string_view(*mistake));
      } else if (is_denied) {
        answer.error_code = errc::topic_authorization_failed;
      } else if (!calls.add(known, partition, {&answer})) {
        answer.error_code = errc::unknown_topic_or_partition;
      }
    }
  }
  co_await calls.run(describe);
  co_return out;
}

}  // namespace

rt::task<answer> describe_producers(shard& at, request& what) {
  return serve<describe_producers_request>(at, what, answer_describe_producers);
}

}  // namespace moldau::broker
