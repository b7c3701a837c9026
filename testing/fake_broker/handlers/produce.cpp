#include "core/wire/protocol/produce_request.hpp"
#include "core/wire/protocol/produce_response.hpp"
#include "core/wire/record_batch.hpp"
#include "testing/fake_broker/apis.hpp"

namespace moldau::testing::fake {
namespace {

using wire::protocol::produce_request;
using wire::protocol::produce_response;

/// Topics go by id.
constexpr std::int16_t produce_topic_ids_since = 13;
/// KIP-951: who leads instead goes into the answer.
constexpr std::int16_t produce_leader_told_since = 10;
/// KIP-890: TRANSACTION_ABORTABLE is known, and then the broker adds the partition to the transaction.
constexpr std::int16_t produce_abortable_since = 11;
constexpr std::int16_t produce_adds_partition_since = 12;

/// Keeps a late batch from opening a transaction that no coordinator would end.
errc verify_transaction(const call& what, const produce_request& asked, const topic_partition& place,
                        const partition_log& log, bytes_view records) {
  const auto batch = wire::first_batch(records);
  if (!batch || batch->is_legacy() || !batch->attributes().is_transactional()) return errc::none;
  if (!asked.transactional_id) return errc::transactional_id_authorization_failed;
  const producer_identity who{batch->producer_id(), batch->producer_epoch()};
  if (log.has_open_transaction(who.id) && log.epoch_of(who.id) == who.epoch) return errc::none;
  const bool is_new_protocol = what.version >= produce_adds_partition_since;
  const errc code = is_new_protocol ? what.in.transactions.add_partition(*asked.transactional_id, who, place)
                                    : what.in.transactions.verify_partition(*asked.transactional_id, who, place);
  if (code == errc::producer_fenced) return errc::invalid_producer_epoch;
  if (code == errc::concurrent_transactions && !is_new_protocol) return errc::not_enough_replicas;
  if (code == errc::invalid_txn_state && what.version >= produce_abortable_since) return errc::transaction_abortable;
  return code;
}

}  // namespace

outcome handle_produce(call& what) {
  return serve<produce_request, produce_response>(what, [&](const produce_request& asked, produce_response& out) {
    what.answers = asked.acks != 0;
    bool told_leaders = false;
    for (const auto& wanted : asked.topic_data) {
      topic* const of =
          what.version >= produce_topic_ids_since ? what.in.find(wanted.topic_id) : what.in.find(wanted.name);
      auto& to = out.responses.emplace_back();
      to.name = wanted.name;
      to.topic_id = wanted.topic_id;
      for (const auto& data : wanted.partition_data) {
        auto& one = to.partition_responses.emplace_back();
        one.index = data.index;
        one.base_offset = no_offset;
        one.error_code = what.judge([&] {
          partition* const in = of == nullptr ? nullptr : what.in.find({of->name, data.index});
          if (in == nullptr) {
            return what.version >= produce_topic_ids_since && of == nullptr ? errc::unknown_topic_id
                                                                            : errc::unknown_topic_or_partition;
          }
          if (in->leader != what.on.id) {
            if (what.version >= produce_leader_told_since) {
              one.current_leader = {.leader_id = in->leader, .leader_epoch = in->log.epoch()};
              told_leaders = true;
            }
            return errc::not_leader_or_follower;
          }
          if (asked.acks < -1 || asked.acks > 1) return errc::invalid_required_acks;
          if (what.on.disk_full) return errc::kafka_storage_error;
          const errc verified = verify_transaction(what, asked, {of->name, data.index}, in->log, data.records.bytes());
          if (verified != errc::none) return verified;
          const appended got = in->log.append(data.records.bytes(), what.in.batch_bytes_max(*of),
                                              what.version >= produce_adds_partition_since);
          if (got.code != errc::none) return got.code;
          one.base_offset = got.base;
          one.log_start_offset = in->log.start();
          what.in.changed();
          return errc::none;
        });
        if (one.error_code != errc::none) one.base_offset = no_offset;
      }
    }
    if (told_leaders) {
      for (const auto& [id, other] : what.in.brokers) {
        if (other.running)
          out.node_endpoints.push_back({.node_id = id, .host = what.in.options.host, .port = other.port});
      }
    }
    return done;
  });
}

}  // namespace moldau::testing::fake
