#include "core/wire/protocol/add_offsets_to_txn_request.hpp"
#include "core/wire/protocol/add_offsets_to_txn_response.hpp"
#include "testing/fake_broker/apis.hpp"
#include "testing/fake_broker/transaction_call.hpp"

namespace moldau::testing::fake {

using wire::protocol::add_offsets_to_txn_request;
using wire::protocol::add_offsets_to_txn_response;

outcome handle_add_offsets_to_txn(call& what) {
  return serve<add_offsets_to_txn_request, add_offsets_to_txn_response>(
      what, [&](const add_offsets_to_txn_request& asked, add_offsets_to_txn_response& out) {
        out.error_code = what.judge([&] {
          if (const errc code = coordinates_transaction(what, asked.transactional_id); code != errc::none) return code;
          const producer_identity who{asked.producer_id, asked.producer_epoch};
          return fenced_as_known(what, what.in.transactions.add_group(asked.transactional_id, who, asked.group_id), 2);
        });
        return done;
      });
}

}  // namespace moldau::testing::fake
