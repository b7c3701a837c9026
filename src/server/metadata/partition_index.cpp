#include "server/metadata/partition_index.hpp"

#include <algorithm>

#include "server/metadata/reassignment.hpp"

namespace moldau::metadata {

void partition_index::rebuild(const image& from) {
  brokers_.clear();
  from.topics.for_each([&](const topic_id& id, const auto& t) {
    for (const auto& p : t->partitions) update_partition(id, *p);
  });
}

void partition_index::update(const image& now, const image_changes& changes) {
  for (const auto& [id, name] : changes.topics_deleted) {
    for (auto& [broker, places] : brokers_) places.erase(id);
  }
  for (const auto& [broker, left] : changes.replicas_removed) set(broker, left.topic, left.partition, false);
  for (const auto& [id, partitions] : changes.partitions) {
    const topic* t = now.find_topic(id);
    if (t == nullptr) continue;
    for (const partition_id which : partitions) {
      if (const partition* p = t->find(which)) update_partition(id, *p);
    }
  }
}

void partition_index::update_partition(const topic_id& topic, const partition& p) {
  const auto has = [](const std::vector<broker_id>& list, broker_id id) {
    return std::ranges::find(list, id) != list.end();
  };
  set(no_broker, topic, p.id, p.leader == no_broker);
  set(reassigning, topic, p.id, is_reassigning(p));
  for (const broker_id replica : p.replicas) {
    set(replica, topic, p.id, p.leader == replica || has(p.isr, replica) || has(p.eligible_leader_replicas, replica));
  }
}

void partition_index::set(broker_id broker, const topic_id& topic, partition_id p, bool stands) {
  auto found = brokers_.find(broker);
  if (found == brokers_.end()) {
    if (!stands) return;
    found = brokers_.try_emplace(broker).first;
  }
  places& of_broker = found->second;
  auto list = of_broker.find(topic);
  if (list == of_broker.end()) {
    if (!stands) return;
    list = of_broker.try_emplace(topic).first;
  }
  std::vector<partition_id>& partitions = list->second;
  const auto at = std::ranges::lower_bound(partitions, p);
  const bool there = at != partitions.end() && *at == p;
  if (stands && !there) partitions.insert(at, p);
  if (!stands && there) partitions.erase(at);
  if (partitions.empty()) of_broker.erase(list);
}

bool partition_index::any(broker_id broker, const image& in, const visitor& visit) const {
  const auto found = brokers_.find(broker);
  if (found == brokers_.end()) return false;
  for (const auto& [id, partitions] : found->second) {
    const topic* t = in.find_topic(id);
    if (t == nullptr) continue;
    for (const partition_id which : partitions) {
      const partition* p = t->find(which);
      if (p != nullptr && visit(*t, *p)) return true;
    }
  }
  return false;
}

}  // namespace moldau::metadata
