#include "core/wire/protocol/describe_transactions_request.hpp"
#include "core/wire/protocol/describe_transactions_response.hpp"
#include "testing/fake_broker/apis.hpp"
#include "testing/fake_broker/transaction_call.hpp"

namespace moldau::testing::fake {

using wire::protocol::describe_transactions_request;
using wire::protocol::describe_transactions_response;

outcome handle_describe_transactions(call& what) {
  return serve<describe_transactions_request, describe_transactions_response>(
      what, [&](const describe_transactions_request& asked, describe_transactions_response& out) {
        for (const std::string_view id : asked.transactional_ids) {
          auto& to = out.transaction_states.emplace_back();
          to.transactional_id = id;
          to.error_code = what.judge([&] { return coordinates_transaction(what, id); });
          const auto found = what.in.transactions.entries().find(id);
          if (to.error_code != errc::none) continue;
          if (found == what.in.transactions.entries().end()) {
            to.error_code = errc::transactional_id_not_found;
            continue;
          }
          const transaction_entry& of = found->second;
          to.transaction_state = of.state_name();
          to.transaction_timeout_ms = of.timeout_ms;
          to.transaction_start_time_ms = of.start_time_ms;
          to.producer_id = of.producer.id;
          to.producer_epoch = of.producer.epoch;
          for (const topic_partition& place : of.partitions) {
            if (to.topics.empty() || to.topics.back().topic != place.topic)
              to.topics.emplace_back().topic = place.topic;
            to.topics.back().partitions.push_back(place.partition);
          }
        }
        return done;
      });
}

}  // namespace moldau::testing::fake
