#include "server/broker/replication/isr_changes.hpp"

#include <array>
#include <chrono>
#include <deque>
#include <utility>

#include "core/bytes/endian.hpp"
#include "server/metadata/handover.hpp"

namespace moldau::broker {
namespace {

/// As Kafka waits after a request that was refused as a whole.
constexpr auto propose_again_after = std::chrono::milliseconds(50);

/// `LeaderRecoveryState.RECOVERED`: a leader that was elected uncleanly has nothing to recover from.
constexpr std::int8_t recovered = 0;

}  // namespace

isr_changes::isr_changes(rt::world& world, surroundings around) : world_(world), around_(std::move(around)) {}

void isr_changes::propose(replica::isr_proposal what) {
  if (stopping_) return;
  // A newer epoch's proposal takes the place of one that waits still.
  const topic_id_partition id = what.partition;
  waiting_.insert_or_assign(id, std::move(what));
  if (!std::exchange(sending_, true)) running_.spawn(send_all());
}

rt::task<void> isr_changes::stop() {
  stopping_ = true;
  waiting_.clear();
  co_await running_.drained();
}

rt::task<void> isr_changes::send_all() {
  while (!waiting_.empty() && !stopping_) {
    auto now = std::exchange(waiting_, {});
    if (co_await send(now)) continue;
    // Newer proposals stay.
    if (!stopping_) waiting_.merge(now);
    co_await world_.sleep_for(propose_again_after);
  }
  sending_ = false;
}

rt::task<bool> isr_changes::send(const proposals& what) {
  wire::protocol::alter_partition_request request;
  request.broker_id = around_.self;
  request.broker_epoch = around_.broker_epoch();
  // The request views them.
  std::deque<std::array<std::byte, sizeof(std::int32_t)>> successors;
  for (const auto& [key, one] : what) {
    if (request.topics.empty() || request.topics.back().topic_id != key.topic) {
      request.topics.emplace_back().topic_id = key.topic;
    }
    auto& partition = request.topics.back().partitions.emplace_back();
    partition.partition_index = one.partition.partition;
    partition.leader_epoch = one.epoch;
    partition.partition_epoch = one.partition_epoch;
    partition.leader_recovery_state = recovered;
    for (const auto& [id, epoch] : one.in_sync) {
      partition.new_isr_with_epochs.push_back({.broker_id = id, .broker_epoch = epoch});
    }
    if (one.successor) {
      bytes::store_be(successors.emplace_back().data(), one.successor->value());
      partition.unknown_tags.push_back({.tag = metadata::successor_tag, .data = successors.back()});
    }
    static_assert(metadata::successor_tag < metadata::early_records_tag, "tagged fields must be in rising order");
    if (one.has_early_records) partition.unknown_tags.push_back({.tag = metadata::early_records_tag, .data = {}});
  }
  const auto answer = co_await around_.ask(request);
  if (!answer || answer->message.error_code != errc::none) co_return false;
  for (const auto& topic : answer->message.topics) {
    for (const auto& one : topic.partitions) {
      const topic_id_partition id{topic.topic_id, one.partition_index};
      const auto asked = what.find(id);
      if (asked == what.end()) continue;
      const std::int32_t partition_epoch =
          one.error_code == errc::none ? one.partition_epoch : asked->second.partition_epoch;
      // A controller that ignores the tagged fields finds nothing to change.
      const bool is_ignored = one.error_code == errc::none && partition_epoch == asked->second.partition_epoch;
      around_.tell(id, {.error = is_ignored ? errc::operation_not_attempted : one.error_code,
                        .now = {.leader = one.leader_id,
                                .epoch = one.leader_epoch,
                                .partition_epoch = partition_epoch,
                                .replicas = {},
                                .in_sync = {one.isr.begin(), one.isr.end()}}});
    }
  }
  co_return true;
}

}  // namespace moldau::broker
