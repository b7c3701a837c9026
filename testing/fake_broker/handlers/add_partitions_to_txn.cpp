#include "core/wire/protocol/add_partitions_to_txn_request.hpp"
#include "core/wire/protocol/add_partitions_to_txn_response.hpp"
#include "testing/fake_broker/apis.hpp"
#include "testing/fake_broker/transaction_call.hpp"

namespace moldau::testing::fake {

using wire::protocol::add_partitions_to_txn_request;
using wire::protocol::add_partitions_to_txn_response;

outcome handle_add_partitions_to_txn(call& what) {
  return serve<add_partitions_to_txn_request, add_partitions_to_txn_response>(
      what, [&](const add_partitions_to_txn_request& asked, add_partitions_to_txn_response& out) {
        const std::string_view id = asked.v3_and_below_transactional_id;
        const producer_identity who{asked.v3_and_below_producer_id, asked.v3_and_below_producer_epoch};
        std::vector<topic_partition> places;
        for (const auto& of : asked.v3_and_below_topics) {
          for (const partition_id one : of.partitions) places.push_back({std::string(of.name), one});
        }
        const auto is_unknown = [&](const topic_partition& place) { return what.in.find(place) == nullptr; };
        // All are added, or none.
        const errc code = what.judge([&] {
          errc added = coordinates_transaction(what, id);
          if (added == errc::none && std::ranges::any_of(places, is_unknown)) return errc::operation_not_attempted;
          for (const topic_partition& place : places) {
            if (added == errc::none) added = what.in.transactions.add_partition(id, who, place);
          }
          return fenced_as_known(what, added, 2);
        });
        for (const auto& of : asked.v3_and_below_topics) {
          auto& to = out.results_by_topic_v3_and_below.emplace_back();
          to.name = of.name;
          for (const partition_id one : of.partitions) {
            const bool is_to_blame = code == errc::operation_not_attempted && is_unknown({std::string(of.name), one});
            to.results_by_partition.push_back(
                {.partition_index = one,
                 .partition_error_code = is_to_blame ? errc::unknown_topic_or_partition : code});
          }
        }
        return done;
      });
}

}  // namespace moldau::testing::fake
