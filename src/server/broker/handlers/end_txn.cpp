#include "core/wire/protocol/end_txn_request.hpp"
#include "core/wire/protocol/end_txn_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/transactions/transaction_calls.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::end_txn_request;
using wire::protocol::end_txn_response;

constexpr std::int16_t end_txn_fenced_since = 2;
constexpr std::int16_t end_txn_new_protocol_since = 5;

rt::task<end_txn_response> answer_end_txn(shard& at, request& what, const end_txn_request& message) {
  end_txn_response out;
  if (!authorize(at, what, privileges::write_transaction, message.transactional_id)) {
    deny(out, what, privileges::write_transaction);
    co_return out;
  }
  const bool is_new = what.api_version >= end_txn_new_protocol_since;
  const coord::end_transaction_request wanted{.transactional_id = message.transactional_id,
                                              .producer = {message.producer_id, message.producer_epoch},
                                              .commit = message.committed,
                                              .protocol = is_new ? coord::epoch_bump_protocol : std::int16_t{0}};
  const coord::producer_result done = co_await end_transaction(at, wanted);
  out.error_code = fenced_for(done.error, what.api_version >= end_txn_fenced_since);
  if (is_new) {
    out.producer_id = done.producer.id;
    out.producer_epoch = done.producer.epoch;
  }
  co_return out;
}

}  // namespace

rt::task<answer> end_txn(shard& at, request& what) {
  return serve<end_txn_request>(at, what, answer_end_txn);
}

}  // namespace moldau::broker
