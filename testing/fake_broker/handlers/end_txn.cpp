#include "core/wire/protocol/end_txn_request.hpp"
#include "core/wire/protocol/end_txn_response.hpp"
#include "testing/fake_broker/apis.hpp"
#include "testing/fake_broker/transaction_call.hpp"

namespace moldau::testing::fake {

using wire::protocol::end_txn_request;
using wire::protocol::end_txn_response;

outcome handle_end_txn(call& what) {
  return serve<end_txn_request, end_txn_response>(what, [&](const end_txn_request& asked, end_txn_response& out) {
    producer_identity who{asked.producer_id, asked.producer_epoch};
    const bool is_new_protocol = what.version >= 5;
    out.error_code = what.judge([&] {
      if (const errc code = coordinates_transaction(what, asked.transactional_id); code != errc::none) return code;
      return fenced_as_known(
          what, what.in.transactions.end(asked.transactional_id, who, asked.committed, is_new_protocol), 2);
    });
    if (out.error_code == errc::none && is_new_protocol) {
      out.producer_id = who.id;
      out.producer_epoch = who.epoch;
    }
    return done;
  });
}

}  // namespace moldau::testing::fake
