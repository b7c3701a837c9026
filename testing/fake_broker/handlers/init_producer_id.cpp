#include "core/wire/protocol/init_producer_id_request.hpp"
#include "core/wire/protocol/init_producer_id_response.hpp"
#include "testing/fake_broker/apis.hpp"
#include "testing/fake_broker/transaction_call.hpp"

namespace moldau::testing::fake {

using wire::protocol::init_producer_id_request;
using wire::protocol::init_producer_id_response;

outcome handle_init_producer_id(call& what) {
  return serve<init_producer_id_request, init_producer_id_response>(
      what, [&](const init_producer_id_request& asked, init_producer_id_response& out) {
        producer_identity who{asked.producer_id, asked.producer_epoch};
        out.error_code = what.judge([&] {
          if (!asked.transactional_id) {
            // Without transactions an id is new each time; its epochs are the producer's own (KIP-360).
            who = {producer_id(what.in.next_producer_id++), producer_epoch(0)};
            return errc::none;
          }
          if (const errc code = coordinates_transaction(what, *asked.transactional_id); code != errc::none) return code;
          return fenced_as_known(
              what, what.in.transactions.init(*asked.transactional_id, asked.transaction_timeout_ms, who), 4);
        });
        if (out.error_code != errc::none) who = {};
        out.producer_id = who.id;
        out.producer_epoch = who.epoch;
        return done;
      });
}

}  // namespace moldau::testing::fake
