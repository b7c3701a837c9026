#include "core/wire/protocol/describe_producers_request.hpp"
#include "core/wire/protocol/describe_producers_response.hpp"
#include "testing/fake_broker/apis.hpp"

namespace moldau::testing::fake {

using wire::protocol::describe_producers_request;
using wire::protocol::describe_producers_response;

outcome handle_describe_producers(call& what) {
  return serve<describe_producers_request, describe_producers_response>(
      what, [&](const describe_producers_request& asked, describe_producers_response& out) {
        for (const auto& of : asked.topics) {
          auto& to = out.topics.emplace_back();
          to.name = of.name;
          for (const partition_id index : of.partition_indexes) {
            auto& one = to.partitions.emplace_back();
            one.partition_index = index;
            const partition* const found = what.in.find({std::string(of.name), index});
            one.error_code = what.judge([&] {
              if (found == nullptr) return errc::unknown_topic_or_partition;
              return found->leader == what.on.id ? errc::none : errc::not_leader_or_follower;
            });
            if (one.error_code != errc::none || found == nullptr) continue;
            for (const auto& [id, state] : found->log.producers()) {
              one.active_producers.push_back({.producer_id = id,
                                              .producer_epoch = state.epoch.value(),
                                              .last_sequence = state.last_sequence,
                                              .last_timestamp = state.last_timestamp_ms,
                                              .coordinator_epoch = state.has_marker ? 0 : -1,
                                              .current_txn_start_offset = state.transaction_start});
            }
          }
        }
        return done;
      });
}

}  // namespace moldau::testing::fake
