#include <algorithm>
#include <vector>

#include "core/bytes/endian.hpp"
#include "core/wire/protocol/write_txn_markers_request.hpp"
#include "core/wire/protocol/write_txn_markers_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/transactions/marker_writer.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::write_txn_markers_request;
using wire::protocol::write_txn_markers_response;

offset decision_of(const write_txn_markers_request::writable_txn_marker& marker) {
  const auto field = std::ranges::find(marker.unknown_tags, marker_decision_tag, &wire::unknown_tag::tag);
  if (field == marker.unknown_tags.end() || field->data.size() != sizeof(std::int64_t)) return no_offset;
  return offset(bytes::load_be<std::int64_t>(field->data.data()));
}

rt::task<write_txn_markers_response> answer_write_txn_markers(shard& at, request& what,
                                                              const write_txn_markers_request& message) {
  // An operator aborts a hanging transaction with Alter; brokers have ClusterAction.
  const bool is_allowed =
      has_cluster_privilege(at, what, privileges::alter_cluster) || authorize(at, what, privileges::cluster_action);
  std::vector<marker_write> writes;
  for (const auto& one : message.markers) {
    const transaction_marker marker{.producer = {one.producer_id, one.producer_epoch},
                                    .commit = one.transaction_result,
                                    .protocol = one.transaction_version,
                                    .coordinator_epoch = one.coordinator_epoch,
                                    .decision = decision_of(one)};
    for (const auto& topic : one.topics) {
      for (const partition_id partition : topic.partition_indexes) {
        writes.push_back({marker, topic.name, partition, is_allowed ? errc::none : errc::cluster_authorization_failed});
      }
    }
  }
  // A coordinator sends a producer's next marker only after this one's response, so requests may overlap.
  what.settle_order();
  if (is_allowed) co_await write_markers(at, writes);
  write_txn_markers_response out;
  auto written = writes.begin();
  for (const auto& one : message.markers) {
    auto& of_marker = out.markers.emplace_back();
    of_marker.producer_id = one.producer_id;
    for (const auto& topic : one.topics) {
      auto& of_topic = of_marker.topics.emplace_back();
      of_topic.name = topic.name;
      for (const partition_id partition : topic.partition_indexes) {
        of_topic.partitions.push_back({.partition_index = partition, .error_code = written++->outcome});
      }
    }
  }
  co_return out;
}

}  // namespace

rt::task<answer> write_txn_markers(shard& at, request& what) {
  return serve<write_txn_markers_request>(at, what, answer_write_txn_markers);
}

}  // namespace moldau::broker
