#include <set>

#include "core/wire/protocol/describe_transactions_request.hpp"
#include "core/wire/protocol/describe_transactions_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/transactions/transaction_calls.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::describe_transactions_request;
using wire::protocol::describe_transactions_response;

void fill_transaction(shard& at, request& what, const coord::transaction_metadata& known,
                      describe_transactions_response::transaction_state_data& out) {
  out.transaction_state = coord::state_name(known.state);
  out.transaction_timeout_ms = known.timeout_ms;
  out.transaction_start_time_ms = known.started_ms;
  out.producer_id = known.producer.id;
  out.producer_epoch = known.producer.epoch;
  for (const topic_partition& one : known.partitions) {
    if (out.topics.empty() || out.topics.back().topic != one.topic)
      out.topics.emplace_back().topic = what.arena.store(std::string_view(one.topic));
    out.topics.back().partitions.push_back(one.partition);
  }
  std::erase_if(out.topics, [&](const auto& topic) {
    return !authorize(at, what, privileges::describe_topic, topic.topic, audit::no);
  });
}

rt::task<describe_transactions_response> answer_describe_transactions(shard& at, request& what,
                                                                      const describe_transactions_request& message) {
  describe_transactions_response out;
  // Once each: a description may be many times longer than its id.
  std::set<std::string_view> seen;
  for (const std::string_view id : message.transactional_ids) {
    if (!seen.insert(id).second) continue;
    auto& one = out.transaction_states.emplace_back();
    one.transactional_id = id;
    if (!authorize(at, what, privileges::describe_transaction, id)) {
      deny(one, what, privileges::describe_transaction);
      continue;
    }
    const auto known = co_await find_transaction(at, id);
    if (known) {
      fill_transaction(at, what, *known, one);
    } else {
      one.error_code = known.error().code;
    }
  }
  co_return out;
}

}  // namespace

rt::task<answer> describe_transactions(shard& at, request& what) {
  return serve<describe_transactions_request>(at, what, answer_describe_transactions);
}

}  // namespace moldau::broker
