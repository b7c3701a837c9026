#include <algorithm>
#include <map>
#include <vector>

#include "core/rt/spawn.hpp"
#include "core/wire/protocol/add_partitions_to_txn_request.hpp"
#include "core/wire/protocol/add_partitions_to_txn_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/topic_view.hpp"
#include "server/broker/transactions/transaction_calls.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::add_partitions_to_txn_request;
using wire::protocol::add_partitions_to_txn_response;
using transaction_to_extend = add_partitions_to_txn_request::add_partitions_to_txn_transaction;
using added_topics = std::vector<add_partitions_to_txn_response::add_partitions_to_txn_topic_result>;

constexpr std::int16_t add_partitions_fenced_since = 2;
/// From here on the request comes from brokers, for several transactions.
constexpr std::int16_t add_partitions_brokers_since = 4;

/// The error of each partition that is named, once, as far as it is known without the coordinator.
std::map<std::pair<std::string_view, partition_id>, errc> check_partitions_to_add(shard& at, request& what,
                                                                                  const transaction_to_extend& wanted) {
  const bool is_client = what.api_version < add_partitions_brokers_since;
  const bool is_denied = is_client && !authorize(at, what, privileges::write_transaction, wanted.transactional_id);
  std::map<std::pair<std::string_view, partition_id>, errc> out;
  for (const auto& topic : wanted.topics) {
    errc whole = errc::none;
    if (is_denied) {
      whole = errc::transactional_id_authorization_failed;
    } else if (is_client &&
               (is_internal_topic(topic.name) || !authorize(at, what, privileges::write_topic, topic.name))) {
      whole = errc::topic_authorization_failed;
    }
    const topic_view* known = at.find_topic(topic.name);
    for (const partition_id partition : topic.partitions) {
      const bool is_unknown = whole == errc::none && (known == nullptr || !known->has_partition(partition));
      out[{topic.name, partition}] = is_unknown ? errc::unknown_topic_or_partition : whole;
    }
  }
  return out;
}

rt::task<void> extend_transaction(shard& at, request& what, const transaction_to_extend& wanted, added_topics& out) {
  const auto checked = check_partitions_to_add(at, what, wanted);
  std::vector<errc> codes(checked.size(), errc::operation_not_attempted);
  if (!checked.empty() && std::ranges::all_of(checked, [](const auto& one) { return one.second == errc::none; })) {
    std::vector<topic_partition> partitions;
    partitions.reserve(checked.size());
    for (const auto& [partition, code] : checked)
      partitions.push_back({std::string(partition.first), partition.second});
    const coord::add_partitions_request change{
        .transactional_id = wanted.transactional_id,
        .producer = {wanted.producer_id, wanted.producer_epoch},
        .partitions = partitions,
        .protocol = what.api_version < add_partitions_brokers_since ? std::int16_t{0} : coord::epoch_bump_protocol};
    if (wanted.verify_only) {
      codes = co_await verify_in_transaction(at, change);
    } else {
      const errc added = co_await add_to_transaction(at, change);
      std::ranges::fill(codes, fenced_for(added, what.api_version >= add_partitions_fenced_since));
    }
  }
  auto answered = codes.begin();
  for (const auto& [partition, code] : checked) {
    if (out.empty() || out.back().name != partition.first) out.emplace_back().name = partition.first;
    out.back().results_by_partition.push_back(
        {.partition_index = partition.second, .partition_error_code = code != errc::none ? code : *answered});
    ++answered;
  }
}

rt::task<add_partitions_to_txn_response> answer_add_partitions_to_txn(shard& at, request& what,
                                                                      const add_partitions_to_txn_request& message) {
  add_partitions_to_txn_response out;
  if (what.api_version < add_partitions_brokers_since) {
    const transaction_to_extend wanted{.transactional_id = message.v3_and_below_transactional_id,
                                       .producer_id = message.v3_and_below_producer_id,
                                       .producer_epoch = message.v3_and_below_producer_epoch,
                                       .topics = message.v3_and_below_topics};
    co_await extend_transaction(at, what, wanted, out.results_by_topic_v3_and_below);
    co_return out;
  }
  if (!authorize(at, what, privileges::cluster_action)) {
    deny(out, what, privileges::cluster_action);
    co_return out;
  }
  out.results_by_transaction.resize(message.transactions.size());
  rt::gate running;
  for (std::size_t i = 0; i < message.transactions.size(); ++i) {
    out.results_by_transaction[i].transactional_id = message.transactions[i].transactional_id;
    running.spawn(extend_transaction(at, what, message.transactions[i], out.results_by_transaction[i].topic_results));
  }
  // The connection is shared by all producers of the other broker.
  what.settle_order();
  co_await running.drained();
  co_return out;
}

}  // namespace

rt::task<answer> add_partitions_to_txn(shard& at, request& what) {
  return serve<add_partitions_to_txn_request>(at, what, answer_add_partitions_to_txn);
}

}  // namespace moldau::broker
