#include "server/broker/replication/replica_tasks.hpp"

#include <utility>

#include "core/base/assert.hpp"

namespace moldau::broker {

replica_tasks::replica_tasks(rt::world& world, std::function<rt::task<void>(topic_id_partition)> update,
                             std::function<void(const topic_id_partition&)> on_updated)
    : world_(world), update_(std::move(update)), on_updated_(std::move(on_updated)) {}

void replica_tasks::request_update(const topic_id_partition& key, const topic_partition& name, bool begins_lead) {
  pending_replica& replica = pending_.try_emplace(key, name).first->second;
  MOLDAU_ASSERT(replica.name == name);
  replica.begins_lead = replica.begins_lead || begins_lead;
  if (std::exchange(replica.has_waiting_update, true)) return;
  ++replica.updates;
  running_.spawn(run_update(key, name));
}

rt::task<void> replica_tasks::run_update(topic_id_partition key, topic_partition name) {
  co_await run_alone(std::move(name), [this, key] {
    pending_.at(key).has_waiting_update = false;
    return update_(key);
  });
  if (--pending_.at(key).updates == 0) pending_.erase(key);
  on_updated_(key);
}

rt::task<void> replica_tasks::run_alone(topic_partition name, work what) {
  // Some file systems ignore the case of names. A topic's name is ASCII.
  for (char& letter : name.topic) {
    if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
  }
  const auto lock = locks_.try_emplace(std::move(name), world_).first;
  ++lock->second.users;
  {
    const auto held = co_await lock->second.mutex.lock();
    co_await what();
  }
  if (--lock->second.users == 0) locks_.erase(lock);
}

}  // namespace moldau::broker
