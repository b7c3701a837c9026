#include "server/broker/replication/replica_fetcher.hpp"

#include <algorithm>

#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {

replica_fetcher::replica_fetcher(shard& at)
    : shard_(at),
      checks_(at.owner().registry().make_counter("moldau_replica_fetcher_partition_checks_total",
                                                 "Times that a follower's fetch has looked at a partition")) {}

void replica_fetcher::update(replica::partition& partition) {
  if (stopping_) return;
  const broker_id leader = partition.leader_to_follow();
  if (leader == no_broker) return forget(partition.id());
  const auto known = lane_of_.find(partition.id());
  const bool is_in_sync = partition.state().is_in_sync(shard_.owner().id());
  const bool stays = known != lane_of_.end() && known->second->leader() == leader &&
                     (known->second->kind() == lane_kind::current || !is_in_sync);
  if (stays) return known->second->try_again();
  assign(partition, is_in_sync ? lane_kind::current : lane_kind::backlog);
}

void replica_fetcher::assign(replica::partition& partition, lane_kind kind) {
  const broker_id leader = partition.leader_to_follow();
  if (stopping_ || leader == no_broker) return;
  forget(partition.id());
  const unsigned cores = shard_.world().core_count();
  // A node has at least two, so that one receives while another waits for the disk.
  const auto lanes = static_cast<unsigned>(std::max(shard_.config().int32("num.replica.fetchers"), cores > 1 ? 1 : 2));
  const unsigned number = static_cast<unsigned>(partition.id().partition.value()) / cores % lanes;
  auto& lane = lanes_[{leader, number, kind}];
  if (lane == nullptr) {
    auto& reporter = reporters_[leader];
    if (reporter == nullptr) reporter = std::make_shared<sync_reporter>(shard_.world());
    lane = std::make_unique<fetch_lane>(shard_, *this, leader, kind, *reporter, *checks_);
  }
  lane_of_.emplace(partition.id(), lane.get());
  if (kind == lane_kind::backlog) ++backlog_count_;
  lane->add(partition);
}

void replica_fetcher::forget(const topic_id_partition& id) {
  const auto known = lane_of_.find(id);
  if (known == lane_of_.end()) return;
  if (known->second->kind() == lane_kind::backlog) --backlog_count_;
  known->second->remove(id);
  lane_of_.erase(known);
}

rt::task<void> replica_fetcher::close(std::unique_ptr<replica::partition> partition) {
  forget(partition->id());
  const auto place = closing_.insert(closing_.end(), std::move(partition));
  co_await (*place)->close();
  closing_.erase(place);
}

void replica_fetcher::try_again() {
  for (const auto& [key, lane] : lanes_) lane->try_again();
}

void replica_fetcher::halt() {
  stopping_ = true;
  for (const auto& [key, lane] : lanes_) lane->halt();
}

rt::task<void> replica_fetcher::stop() {
  halt();
  for (const auto& [key, lane] : lanes_) co_await lane->stop();
  for (const auto& [leader, reporter] : reporters_) co_await reporter->stop();
}

}  // namespace moldau::broker
