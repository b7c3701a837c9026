#include "core/wire/protocol/add_offsets_to_txn_request.hpp"
#include "core/wire/protocol/add_offsets_to_txn_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/transactions/transaction_calls.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::add_offsets_to_txn_request;
using wire::protocol::add_offsets_to_txn_response;

constexpr std::int16_t add_offsets_fenced_since = 2;

/// The request may come before any group has made the topic, or before this broker knows of it.
partition_id offsets_partition_for(shard& at, std::string_view group) {
  if (const auto place = place_of_group(at, group)) return place->partition;
  return partition_id(coord::partition_of_key(group, at.config().int32("offsets.topic.num.partitions")));
}

rt::task<add_offsets_to_txn_response> answer_add_offsets_to_txn(shard& at, request& what,
                                                                const add_offsets_to_txn_request& message) {
  add_offsets_to_txn_response out;
  if (!authorize(at, what, privileges::write_transaction, message.transactional_id)) {
    deny(out, what, privileges::write_transaction);
    co_return out;
  }
  if (!authorize(at, what, privileges::read_group, message.group_id)) {
    deny(out, what, privileges::read_group);
    co_return out;
  }
  const topic_partition partition{std::string(offsets_topic), offsets_partition_for(at, message.group_id)};
  const coord::add_partitions_request wanted{.transactional_id = message.transactional_id,
                                             .producer = {message.producer_id, message.producer_epoch},
                                             .partitions = {&partition, 1}};
  const errc added = co_await add_to_transaction(at, wanted);
  out.error_code = fenced_for(added, what.api_version >= add_offsets_fenced_since);
  co_return out;
}

}  // namespace

rt::task<answer> add_offsets_to_txn(shard& at, request& what) {
  return serve<add_offsets_to_txn_request>(at, what, answer_add_offsets_to_txn);
}

}  // namespace moldau::broker
