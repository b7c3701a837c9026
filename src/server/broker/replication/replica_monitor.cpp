#include "server/broker/replication/replica_monitor.hpp"

#include <fmt/format.h>

#include <chrono>
#include <utility>

#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {
namespace {

constexpr auto summary_delay = std::chrono::milliseconds(500);

metadata::log_condition condition_of(const replica::partition& partition) {
  const storage::log& log = partition.log();
  if (log.is_damaged()) return metadata::log_condition::corrupt;
  if (partition.is_ahead_of_leader()) return metadata::log_condition::ahead_of_leader;
  switch (log.integrity()) {
    case storage::log_integrity::intact:
      return metadata::log_condition::intact;
    case storage::log_integrity::torn:
      return metadata::log_condition::torn;
    case storage::log_integrity::unsynced:
      return metadata::log_condition::unsynced;
    case storage::log_integrity::incomplete:
      break;
  }
  return metadata::log_condition::incomplete;
}

}  // namespace

std::string list_brokers(const std::vector<broker_id>& ids) {
  std::string out;
  for (const broker_id id : ids) out += fmt::format("{}{}", out.empty() ? "" : ", ", id.value());
  return out;
}

replica_monitor::replica_monitor(shard& at)
    : shard_(at),
      shrinks_(at.owner().registry().make_counter("kafka_server_replicamanager_isrshrinks_total",
                                                  "Times that a partition led here lost in-sync replicas")),
      expansions_(at.owner().registry().make_counter("kafka_server_replicamanager_isrexpands_total",
                                                     "Times that a partition led here gained in-sync replicas")) {}

void replica_monitor::update(const replica::partition& partition) {
  const replica::assignment& state = partition.state();
  const bool is_troubled = state.leader == no_broker || condition_of(partition) != metadata::log_condition::intact;
  if (!is_troubled || state.replicas.size() < 2 || partition.closed()) return forget(partition.id());
  troubled_[partition.id()] = &partition;
  has_reports_.store(true, std::memory_order_relaxed);
}

void replica_monitor::forget(const topic_id_partition& id) {
  if (troubled_.erase(id) > 0) has_reports_.store(!troubled_.empty(), std::memory_order_relaxed);
}

std::vector<metadata::replica_report> replica_monitor::reports() const {
  std::vector<metadata::replica_report> out;
  for (const auto& [id, partition] : troubled_) {
    // Its end is about to change; the next heartbeat carries it.
    if (partition->is_truncating()) continue;
    const storage::log& log = partition->log();
    // A power cut could take the records beyond it, after they have won the election.
    const offset end = partition->own_end();
    const bool is_empty = log.log_start() >= end;
    out.push_back({.partition = id,
                   .current_epoch = partition->epoch(),
                   .last_epoch = is_empty ? no_leader_epoch : log.epochs().epoch_for(end - 1),
                   .log_end = end,
                   .condition = condition_of(*partition)});
  }
  return out;
}

void replica_monitor::in_sync_changed(const replica::partition& partition, const std::vector<broker_id>& before) {
  const replica::assignment& now = partition.state();
  const auto note = [&](change_summary& summary) {
    if (summary.count++ > 0) return;
    summary.example = fmt::format("{}-{} went from [{}] to [{}]{}", partition.topic(), partition.id().partition.value(),
                                  list_brokers(before), list_brokers(now.in_sync),
                                  partition.is_under_min_in_sync() ? ", and refuses writes with acks=all" : "");
  };
  std::size_t left = 0;
  for (const broker_id id : before) {
    if (now.is_in_sync(id)) continue;
    ++left;
    note(shrunk_[id]);
  }
  if (left > 0) shrinks_->add();
  if (now.in_sync.size() + left > before.size()) {
    expansions_->add();
    note(grown_);
  }
  if (log_timer_ == nullptr && !shard_.stopping()) {
    log_timer_ = shard_.world().post_at(shard_.world().now() + summary_delay, [this] { log_changes(); });
  }
}

void replica_monitor::log_changes() {
  const auto fired = std::move(log_timer_);
  const base::logger log = shard_.world().log().named("replicas");
  for (const auto& [id, summary] : std::exchange(shrunk_, {})) {
    const std::string text = fmt::format("broker {} has left the in-sync replicas of {} partition(s): {}", id.value(),
                                         summary.count, summary.example);
    const metadata::broker_registration* broker = shard_.view().image ? shard_.image().find_broker(id) : nullptr;
    if (broker != nullptr && broker->in_controlled_shutdown) {
      log.info("{}", text);
    } else {
      log.warn("{}", text);
    }
  }
  if (const change_summary grown = std::exchange(grown_, {}); grown.count > 0) {
    log.info("the in-sync replicas of {} partition(s) have grown: {}", grown.count, grown.example);
  }
}

void replica_monitor::stop() {
  log_timer_.reset();
  troubled_.clear();
  has_reports_.store(false, std::memory_order_relaxed);
}

}  // namespace moldau::broker
