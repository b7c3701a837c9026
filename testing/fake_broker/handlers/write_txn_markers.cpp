#include "core/wire/protocol/write_txn_markers_request.hpp"
#include "core/wire/protocol/write_txn_markers_response.hpp"
#include "testing/fake_broker/apis.hpp"

namespace moldau::testing::fake {

using wire::protocol::write_txn_markers_request;
using wire::protocol::write_txn_markers_response;

outcome handle_write_txn_markers(call& what) {
  return serve<write_txn_markers_request, write_txn_markers_response>(
      what, [&](const write_txn_markers_request& asked, write_txn_markers_response& out) {
        for (const auto& marker : asked.markers) {
          auto& of_producer = out.markers.emplace_back();
          of_producer.producer_id = marker.producer_id;
          for (const auto& of : marker.topics) {
            auto& to = of_producer.topics.emplace_back();
            to.name = of.name;
            for (const partition_id one : of.partition_indexes) {
              const errc code = what.judge([&] {
                partition* const found = what.in.find({std::string(of.name), one});
                if (found == nullptr) return errc::unknown_topic_or_partition;
                if (found->leader != what.on.id) return errc::not_leader_or_follower;
                if (marker.producer_epoch < found->log.epoch_of(marker.producer_id))
                  return errc::invalid_producer_epoch;
                found->log.write_marker(marker.producer_id, marker.producer_epoch, marker.transaction_result,
                                        what.in.world.wall_ms());
                what.in.changed();
                return errc::none;
              });
              to.partitions.push_back({.partition_index = one, .error_code = code});
            }
          }
        }
        return done;
      });
}

}  // namespace moldau::testing::fake
