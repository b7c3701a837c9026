#include <vector>

#include "core/wire/protocol/txn_offset_commit_request.hpp"
#include "core/wire/protocol/txn_offset_commit_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/auditing/offset_changes.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/transactions/transaction_service.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::txn_offset_commit_request;
using wire::protocol::txn_offset_commit_response;

/// Older clients don't retry `coordinator_load_in_progress` (KAFKA-7296).
constexpr std::int16_t txn_commit_loading_since = 2;
constexpr std::int16_t txn_commit_abortable_since = 4;
constexpr std::int16_t txn_commit_new_protocol_since = 5;
constexpr std::int16_t txn_commit_topic_ids_since = 6;

errc txn_commit_error(errc code, std::int16_t version) {
  if (code == errc::not_leader_or_follower) return errc::not_coordinator;
  if (code == errc::transaction_abortable && version < txn_commit_abortable_since) return errc::invalid_txn_state;
  // Every client retries this one, without looking for the group's coordinator again.
  if (code == errc::concurrent_transactions) code = errc::coordinator_load_in_progress;
  if (code == errc::coordinator_load_in_progress && version < txn_commit_loading_since)
    return errc::coordinator_not_available;
  return code;
}

/// Runs on the core of the group's partition, so that no marker comes between the verification and the append.
rt::task<result<coord::commit_result>> commit_in_transaction(shard& there, topic_id_partition place,
                                                             transactional_origin origin,
                                                             const coord::commit_request& wanted,
                                                             const coord::caller& from, std::vector<offset>& before) {
  transactional_write write{.partition = place, .batch = std::nullopt};
  const std::span<transactional_write> writes(&write, 1);
  co_await there.transactions().verifier().admit(origin, writes, [](std::size_t) {});
  if (write.refusal.code != errc::none) co_return std::unexpected<error>(std::move(write.refusal));
  const auto commit = [&](coord::group_coordinator& coordinator, coord::instant now,
                          coord::reply<coord::commit_result> reply) {
    if (is_audited_commit(there, wanted)) before = offsets_before(coordinator, wanted);
    coordinator.commit_offsets(wanted, from, now, std::move(reply));
  };
  co_return co_await there.groups().call<coord::commit_result>(place.partition, commit, [] {});
}

rt::task<txn_offset_commit_response> answer_txn_offset_commit(shard& at, request& what,
                                                              const txn_offset_commit_request& message) {
  errc denial = errc::none;
  if (!authorize(at, what, privileges::write_transaction, message.transactional_id)) {
    denial = errc::transactional_id_authorization_failed;
  } else if (!authorize(at, what, privileges::read_group, message.group_id)) {
    denial = errc::group_authorization_failed;
  }
  const bool by_id = what.api_version >= txn_commit_topic_ids_since;
  std::vector<coord::offset_to_commit> offsets;
  std::vector<errc*> answers;
  txn_offset_commit_response out;
  out.topics.reserve(message.topics.size());
  for (const auto& topic : message.topics) {
    auto& to = out.topics.emplace_back();
    to.name = topic.name;
    to.topic_id = topic.topic_id;
    to.partitions.reserve(topic.partitions.size());
    const topic_view* known = by_id ? at.find_topic(topic.topic_id) : at.find_topic(topic.name);
    const std::string_view name = by_id && known != nullptr ? what.arena.store(known->name) : topic.name;
    errc refusal = denial;
    if (refusal == errc::none && by_id && known == nullptr) refusal = errc::unknown_topic_id;
    if (refusal == errc::none && !authorize(at, what, privileges::read_topic, name)) {
      refusal = errc::topic_authorization_failed;
    }
    for (const auto& one : topic.partitions) {
      auto& answer = to.partitions.emplace_back();
      answer.partition_index = one.partition_index;
      answer.error_code = refusal;
      if (answer.error_code != errc::none) continue;
      if (known == nullptr || !known->has_partition(one.partition_index)) {
        answer.error_code = errc::unknown_topic_or_partition;
        continue;
      }
      offsets.push_back({.topic = name,
                         .id = known->id,
                         .partition = one.partition_index,
                         .offset = one.committed_offset,
                         .epoch = one.committed_leader_epoch,
                         .metadata = one.committed_metadata});
      answers.push_back(&answer.error_code);
    }
  }
  if (offsets.empty()) co_return out;

  const transactional_origin origin{
      .transactional_id = message.transactional_id,
      .producer = {message.producer_id, message.producer_epoch},
      .protocol = what.api_version >= txn_commit_new_protocol_since ? coord::epoch_bump_protocol : std::int16_t{0}};
  const coord::commit_request wanted{.group = message.group_id,
                                     .generation = message.generation_id_or_member_epoch,
                                     .member_id = message.member_id,
                                     .instance_id = message.group_instance_id,
                                     .offsets = offsets,
                                     .transaction = origin.producer};
  const coord::caller from{what.api_version, what.client_id, what.peer->host};
  result<coord::commit_result> done = fail(errc::not_coordinator);
  if (message.producer_id < producer_id(0) || message.producer_epoch < producer_epoch(0)) {
    // Unverified, it would be written as a plain commit.
    done = fail(errc::invalid_producer_id_mapping);
  } else if (const auto place = place_of_group(at, message.group_id)) {
    const unsigned core = at.core_of(*place);
    std::vector<offset> before;
    done = co_await at.world().call_on(
        core, [&] { return commit_in_transaction(at.on_core(core), *place, origin, wanted, from, before); });
    if (!before.empty() && done) audit_offset_changes(at, what, wanted, before, *done, message.transactional_id);
  }
  const errc whole = txn_commit_error(done ? done->error : done.error().code, what.api_version);
  for (std::size_t i = 0; i < answers.size(); ++i) *answers[i] = whole == errc::none ? done->offsets[i] : whole;
  co_return out;
}

}  // namespace

rt::task<answer> txn_offset_commit(shard& at, request& what) {
  return serve<txn_offset_commit_request>(at, what, answer_txn_offset_commit);
}

}  // namespace moldau::broker
