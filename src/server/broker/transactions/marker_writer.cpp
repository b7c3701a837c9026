#include "server/broker/transactions/marker_writer.hpp"

#include <chrono>
#include <vector>

#include "core/rt/spawn.hpp"
#include "core/wire/record_control.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/topic_view.hpp"
#include "server/broker/transactions/transaction_service.hpp"
#include "server/broker/wiring/group_service.hpp"

namespace moldau::broker {
namespace {

/// Well below the sender's request timeout: a marker on an abandoned connection could be written late.
constexpr auto marker_commit_timeout = std::chrono::seconds(10);
/// A marker's batch takes 78 bytes.
constexpr std::size_t marker_batch_bytes = 128;

struct placed_marker {
  marker_write* write;
  topic_id_partition id;
};

/// Returns the offset up to which the log must be committed for the marker to count.
result<offset> append_marker_to(shard& at, replica::partition& partition, const transaction_marker& marker) {
  if (!partition.leads()) return fail(errc::not_leader_or_follower);
  if (marker.producer.id < producer_id(0) || marker.producer.epoch < producer_epoch(0))
    return fail(errc::invalid_request);
  MOLDAU_TRY(check_marker(partition.log().producers(), marker));
  // The transaction's records were refused, and a marker would take an offset that belongs to the source.
  const topic_view* topic = at.find_topic(partition.id().topic);
  if (topic != nullptr && topic->mirror && !partition.log().producers().has_open_transactions())
    return partition.high_watermark();
  partition_guard& guard = at.transactions().verifier().guard();
  if (guard.is_late_copy(partition.id(), marker, partition.log().producers())) return partition.log().log_end();
  wire::batch_builder builder(marker_batch_bytes);
  const wire::end_txn_marker record{
      .type = marker.commit ? wire::control_record_type::commit : wire::control_record_type::abort,
      .coordinator_epoch = marker.coordinator_epoch};
  MOLDAU_TRY_ASSIGN(shared_bytes batch, wire::end_txn_batch(record, marker.producer.id, marker.producer.epoch,
                                                            at.world().wall_ms(), builder, at.codecs()));
  auto appended = partition.topic() == offsets_topic
                      ? at.groups().append_marker(partition, std::move(batch), marker.producer.id, marker.commit)
                      : partition.append(std::move(batch), true, storage::append_origin::coordinator);
  if (!appended) return std::unexpected<error>(std::move(appended).error());
  const auto now = std::chrono::duration_cast<std::chrono::milliseconds>(at.world().now().time_since_epoch());
  guard.on_marker(partition.id(), marker, appended->last_offset, now.count());
  return appended->last_offset + 1;
}

rt::task<void> write_markers_here(shard& at, const std::vector<placed_marker>& markers) {
  struct appended {
    marker_write* write;
    replica::partition::use partition;
    offset end;
    leader_epoch epoch;
  };
  std::vector<appended> waiting;
  for (const placed_marker& one : markers) {
    replica::partition* partition = at.find_partition(one.id);
    if (partition == nullptr) {
      one.write->outcome = errc::not_leader_or_follower;
    } else if (const auto end = append_marker_to(at, *partition, one.write->marker)) {
      waiting.push_back({one.write, replica::partition::use(*partition), *end, partition->epoch()});
    } else {
      one.write->outcome = end.error().code;
    }
  }
  const rt::time_point deadline = at.world().now() + marker_commit_timeout;
  for (appended& one : waiting) {
    const auto done = co_await one.partition->await_committed(one.end, one.epoch, deadline);
    one.write->outcome = done ? errc::none : done.error().code;
  }
}

rt::task<void> write_markers_on(shard& at, unsigned core, std::vector<placed_marker> markers) {
  co_await at.world().call_on(core, [&] { return write_markers_here(at.on_core(core), markers); });
}

}  // namespace

rt::task<void> write_markers(shard& at, std::span<marker_write> writes) {
  std::vector<std::vector<placed_marker>> of_core(at.world().core_count());
  for (marker_write& one : writes) {
    const topic_view* topic = at.find_topic(one.topic);
    if (topic == nullptr || !topic->has_partition(one.partition)) {
      one.outcome = errc::unknown_topic_or_partition;
      continue;
    }
    const topic_id_partition id{topic->id, one.partition};
    of_core[at.core_of(id)].push_back({&one, id});
  }
  rt::gate running;
  for (unsigned core = 0; core < of_core.size(); ++core) {
    if (!of_core[core].empty()) running.spawn(write_markers_on(at, core, std::move(of_core[core])));
  }
  co_await running.drained();
}

}  // namespace moldau::broker
