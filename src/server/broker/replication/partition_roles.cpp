#include "server/broker/replication/partition_roles.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "core/base/assert.hpp"
#include "core/rt/spawn.hpp"
#include "server/broker/lifecycle.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/publishing/log_configs.hpp"
#include "server/broker/publishing/metadata_recorder.hpp"
#include "server/broker/replication/assignment_of.hpp"
#include "server/broker/replication/directory_assignment.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/controller_channel.hpp"
#include "server/metadata/partition_change.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/log.hpp"

namespace moldau::broker {

partition_roles::partition_roles(dependencies parts, hooks chosen, bool has_unusable_directory)
    : node_(parts.node),
      world_(parts.node.main_world()),
      self_(parts.node.id()),
      life_(parts.life),
      view_(parts.view),
      logs_(parts.logs),
      recorder_(parts.recorder),
      has_pending_(parts.has_pending),
      hooks_(std::move(chosen)),
      has_unusable_directory_(has_unusable_directory),
      created_(world_, logs_),
      isr_(world_, {.self = self_,
                    .broker_epoch = [this] { return node_.broker_epoch(); },
                    .ask =
                        [&controllers = parts.controllers](const wire::protocol::alter_partition_request& what) {
                          return controllers.ask<wire::protocol::alter_partition_response>(what);
                        },
                    .tell =
                        [this](topic_id_partition id, replica::isr_answer answer) {
                          const unsigned core = storage::core_of(id.topic, id.partition, world_.core_count());
                          world_.on_core(core).post([this, core, id, told = std::move(answer)] {
                            replica::partition* found = node_.shard_of(core).find_partition(id);
                            if (found != nullptr) found->decided(told);
                          });
                        }}),
      tasks_(world_, std::bind_front(&partition_roles::update, this),
             std::bind_front(&partition_roles::updated, this)) {
  for (std::size_t i = 0; i < logs_.directory_ids().size(); ++i) removal_queues_.emplace_back(world_);
}

bool partition_roles::is_replica(const metadata::partition* of) const {
  return of != nullptr && metadata::has_replica(of->replicas, self_);
}

bool partition_roles::is_new(const topic_id_partition& key, const metadata::partition& partition) const {
  const bool is_in_sync = metadata::has_replica(partition.isr, self_);
  // Only the replicas of a new partition are in sync while they are empty.
  if (partition.leader != no_broker && is_in_sync) return true;
  const bool is_candidate = is_in_sync || metadata::has_replica(partition.eligible_leader_replicas, self_) ||
                            metadata::has_replica(partition.last_known_eligible_leader_replicas, self_);
  return is_candidate && !has_unusable_directory_ && created_.was_never_created(key, partition.directory_of(self_));
}

void partition_roles::expect_image() {
  expects_image_ = true;
  has_pending_ = true;
}

void partition_roles::apply(std::shared_ptr<const metadata::image> image, const metadata::image_changes* changes) {
  MOLDAU_ASSERT((image_ == nullptr) == (changes == nullptr));
  const auto before = std::exchange(image_, std::move(image));
  if (changes == nullptr) find_unreachable();
  // Removals come first: a topic may have been deleted and made again under its name.
  for (const auto& [key, name] : find_removed(changes)) tasks_.request_update(key, name);
  const auto request = [&](const metadata::topic& topic, const metadata::partition* partition) {
    if (!is_replica(partition)) return;
    const topic_id_partition key{topic.id, partition->id};
    const metadata::partition* earlier = before == nullptr ? nullptr : find_partition_in(*before, key);
    const bool is_new_epoch = earlier == nullptr || earlier->leader_epoch != partition->leader_epoch;
    tasks_.request_update(key, {topic.name, partition->id}, partition->leader == self_ && is_new_epoch);
  };
  if (changes == nullptr) {
    image_->topics.for_each([&](const topic_id&, const auto& topic) {
      for (const auto& partition : topic->partitions) request(*topic, partition.get());
    });
  } else {
    for (const auto& [id, partitions] : changes->partitions) {
      const metadata::topic* topic = image_->find_topic(id);
      if (topic == nullptr) continue;
      for (const partition_id partition : partitions) request(*topic, topic->find(partition));
    }
  }
  if (has_started_) saving_.spawn(save_created_logs());
  has_pending_ = !tasks_.pending().empty();
  if (std::exchange(expects_image_, false)) progress_.notify_all();
}

rt::task<void> partition_roles::finish_start() {
  MOLDAU_ASSERT(image_ != nullptr && !has_started_);
  co_await await_updates(pending_keys(), false);
  co_await save_created_logs();
  has_started_ = true;
}

rt::task<void> partition_roles::save_created_logs() {
  // A single broker has no replicated logs.
  if (life_.failure() || created_.is_saved() || image_->brokers->size() < 2) co_return;
  if (const auto saved = co_await created_.save(); !saved) life_.fail_node(saved.error());
}

rt::task<void> partition_roles::drained() {
  co_await tasks_.drained();
  co_await saving_.drained();
}

void partition_roles::find_unreachable() {
  bool are_all_read = !has_unusable_directory_;
  for (std::size_t i = 0; i < logs_.directory_ids().size(); ++i) are_all_read = are_all_read && !logs_.has_failed(i);
  if (are_all_read) return;
  const auto& ids = logs_.directory_ids();
  image_->topics.for_each([&](const topic_id& id, const auto& topic) {
    for (const auto& partition : topic->partitions) {
      if (!is_replica(partition.get()) || logs_.logs().contains({id, partition->id})) continue;
      const directory_id recorded = partition->directory_of(self_);
      const bool is_unassigned =
          recorded == metadata::unassigned_directory || recorded == metadata::migrating_directory;
      const auto index = static_cast<std::size_t>(std::ranges::find(ids, recorded) - ids.begin());
      const bool is_online = is_unassigned || (index < ids.size() && !logs_.has_failed(index));
      // As in Kafka, the failed disk's replicas aren't copied again: they could fill the other disks. And without a
      // leader to copy from, an empty log must not take the place of one that the metadata has in the wrong directory.
      const bool has_other_leader = partition->leader != no_broker && partition->leader != self_;
      if (!is_online || !has_other_leader) unreachable_.insert({id, partition->id});
    }
  });
}

std::map<topic_id_partition, topic_partition> partition_roles::find_removed(const metadata::image_changes* changes) {
  const auto is_removed = [&](const topic_id_partition& key) { return !is_replica(find_partition_in(*image_, key)); };
  std::map<topic_id_partition, topic_partition> out;
  // A pending update may still make a log for an older image.
  if (changes == nullptr || !changes->topics_deleted.empty()) {
    for (const auto& [key, known] : logs_.logs()) {
      if (is_removed(key)) out.emplace(key, known.partition);
    }
    for (const auto& [key, pending] : tasks_.pending()) {
      if (is_removed(key)) out.emplace(key, pending.name);
    }
    std::erase_if(unreachable_, is_removed);
    std::erase_if(requested_directories_,
                  [&](const auto& one) { return find_partition_in(*image_, one.first) == nullptr; });
    return out;
  }
  for (const auto& [id, partitions] : changes->partitions) {
    const metadata::topic* topic = image_->find_topic(id);
    if (topic == nullptr) continue;
    for (const partition_id partition : partitions) {
      const topic_id_partition key{id, partition};
      if (!is_removed(key)) continue;
      unreachable_.erase(key);
      if (logs_.logs().contains(key) || tasks_.pending().contains(key)) out.try_emplace(key, topic->name, partition);
    }
  }
  return out;
}

rt::task<void> partition_roles::update(topic_id_partition key) {
  const auto image = image_;
  const offset recorded_at = recorder_.target();
  const metadata::partition* partition = find_partition_in(*image, key);
  if (is_replica(partition)) {
    co_await open(*image, *image->find_topic(key.topic), *partition, recorded_at);
  } else {
    postponed_.erase(key);
    unservable_.erase(key);
    if (logs_.logs().contains(key)) co_await remove(key, recorded_at);
  }
}

void partition_roles::updated(const topic_id_partition& key) {
  unreported_.partitions[key.topic].insert(key.partition);
  if (tasks_.pending().empty()) {
    has_pending_ = expects_image_;
    report_updated_logs();
  }
  progress_.notify_all();
}

void partition_roles::report_updated_logs() {
  if (!unreported_.partitions.empty()) hooks_.on_logs_changed(std::exchange(unreported_, {}));
}

void partition_roles::disks_checked() {
  // While one update is blocked, the others are reported here.
  report_updated_logs();
  progress_.notify_all();
  if (!postponed_.empty() && !is_retrying_postponed_) life_.spawn(retry_postponed());
}

rt::task<void> partition_roles::retry_postponed() {
  is_retrying_postponed_ = true;
  // One after another, because the first failure shows that the shortage goes on.
  while (!postponed_.empty() && !life_.has_given_up()) {
    const auto [key, name] = *postponed_.begin();
    tasks_.request_update(key, name);
    co_await await_updates({key}, true);
    if (postponed_.contains(key)) break;
  }
  is_retrying_postponed_ = false;
}

std::string partition_roles::describe_postponed() const {
  if (postponed_.empty()) return {};
  return fmt::format("{} new replica(s) wait for their logs, because {}", postponed_.size(), postponed_reason_);
}

std::string partition_roles::describe_unservable() const {
  if (unservable_.empty()) return {};
  return fmt::format("{} replica(s) are offline. {}", unservable_.size(), unservable_.begin()->second);
}

std::vector<topic_id_partition> partition_roles::pending_keys() const {
  std::vector<topic_id_partition> out;
  for (const auto& [key, pending] : tasks_.pending()) out.push_back(key);
  return out;
}

rt::task<void> partition_roles::await_updates(std::vector<topic_id_partition> keys, bool ends_when_stalled) {
  for (const topic_id_partition& key : keys) {
    while (tasks_.pending().contains(key) && !(ends_when_stalled && is_update_blocked(key))) {
      co_await progress_.wait();
    }
  }
}

rt::task<void> partition_roles::await_all() {
  while (expects_image_) co_await progress_.wait();
  co_await await_updates(pending_keys(), true);
}

rt::task<void> partition_roles::await_topics(std::vector<std::string> names) {
  while (expects_image_) co_await progress_.wait();
  std::vector<topic_id_partition> keys;
  for (const std::string& name : names) {
    const metadata::topic* topic = image_->find_topic(name);
    if (topic == nullptr) continue;
    for (const auto& partition : topic->partitions) keys.push_back({topic->id, partition->id});
  }
  co_await await_updates(std::move(keys), true);
}

rt::task<void> partition_roles::await_leads(std::vector<topic_id_partition> keys) {
  while (expects_image_) co_await progress_.wait();
  std::erase_if(keys, [&](const topic_id_partition& key) {
    const auto pending = tasks_.pending().find(key);
    return pending == tasks_.pending().end() || !pending->second.begins_lead;
  });
  co_await await_updates(std::move(keys), true);
}

bool partition_roles::blocks(std::size_t directory) const {
  return logs_.is_stalled(directory) && !logs_.is_hung(directory);
}

bool partition_roles::touches_stalled_disk(const topic_id_partition& key) const {
  const storage::log_manager::future_log* future = logs_.find_future(key);
  return blocks(logs_.logs().at(key).directory) || (future != nullptr && blocks(future->directory));
}

bool partition_roles::is_update_blocked(const topic_id_partition& key) const {
  if (logs_.logs().contains(key)) return touches_stalled_disk(key);
  const auto directories = std::views::iota(std::size_t{0}, logs_.directory_ids().size());
  // It may wait for the removal of a log with the same name. Otherwise any working disk will do.
  if (tasks_.pending().at(key).has_waiting_update) {
    return std::ranges::any_of(directories, [this](std::size_t i) { return blocks(i); });
  }
  return std::ranges::all_of(directories, [this](std::size_t i) { return blocks(i) || logs_.has_failed(i); });
}

rt::task<bool> partition_roles::create_log(const metadata::topic& topic, const metadata::partition& partition) {
  const topic_id_partition key{topic.id, partition.id};
  if (unreachable_.contains(key)) co_return false;
  if (const auto lost = directory_missing(partition, self_, logs_)) {
    node_.log().error(
        "{}-{} is in the log directory {}, which this broker doesn't have, so this replica is offline. Put that "
        "directory back into log.dirs (is its disk mounted?). If it is lost, reassign the partition. Delete the topic "
        "only if no other replica and no object store has its records.",
        topic.name, partition.id.value(), lost->to_string());
    co_return false;
  }
  const auto integrity = is_new(key, partition) ? storage::log_integrity::intact : storage::log_integrity::incomplete;
  const auto requested = requested_directories_.extract(key);
  const auto directory = requested ? requested.mapped() : directory_wanted(partition, self_, logs_);
  // The controller might elect a candidate that has lost records, if no open log reports the loss.
  const bool is_candidate = partition.leader == no_broker || metadata::has_replica(partition.isr, self_) ||
                            metadata::has_replica(partition.eligible_leader_replicas, self_) ||
                            metadata::has_replica(partition.last_known_eligible_leader_replicas, self_);
  const bool may_wait = integrity == storage::log_integrity::intact || !is_candidate || partition.replicas.size() == 1;
  const cluster_view created_with = view_;
  const auto made = co_await logs_.create(topic.name, partition.id, topic.id, directory, integrity, may_wait);
  if (!made && made.error().code == errc::would_block && may_wait) {
    postponed_reason_ = made.error().message;
    if (postponed_.empty()) {
      node_.log().error("{}-{} and other new replicas wait for their logs: {}", topic.name, partition.id.value(),
                        postponed_reason_);
    }
    postponed_.try_emplace(key, topic.name, partition.id);
    co_return false;
  }
  postponed_.erase(key);
  unservable_.erase(key);
  // A file system may not tell "orders" from "Orders". Whoever stopped for that would stop at every start.
  // The same goes for a log with a bad sector.
  if (!made && (made.error().code == errc::inconsistent_topic_id || made.error().code == errc::corrupt_message)) {
    unservable_[key] = fmt::format("{}-{} can't be served: {}", topic.name, partition.id.value(), made.error().message);
    node_.log().error("{}", unservable_[key]);
  } else if (!made) {
    life_.fail_node(made.error());
  }
  // The publisher couldn't pass a change of the options to a log that wasn't open yet.
  if (made && !has_same_configs(created_with, view_)) {
    co_await set_log_options(world_, logs_, key, log_options_of(view_, topic.name));
  }
  co_return made.has_value();
}

rt::task<void> partition_roles::open(const metadata::image& image, const metadata::topic& topic,
                                     const metadata::partition& partition, offset recorded_at) {
  const topic_id_partition key{topic.id, partition.id};
  if (!logs_.logs().contains(key)) {
    // The log's directory isn't chosen yet.
    co_await recorder_.await_recorded_anywhere(recorded_at);
    if (life_.failure() || !co_await create_log(topic, partition)) co_return;
  }
  const std::size_t directory = logs_.logs().at(key).directory;
  co_await recorder_.await_recorded(directory, recorded_at);
  if (logs_.has_failed(directory)) co_return;
  if (partition.replicas.size() > 1) {
    if (const auto added = co_await created_.add(key); !added) co_return life_.fail_node(added.error());
    if (logs_.has_failed(directory)) co_return;
  }
  co_await assign(key, assignment_of(image, topic.id, partition));
  if (partition.leader == no_broker && partition.replicas.size() > 1) hooks_.on_report_due();
}

rt::task<void> partition_roles::assign(topic_id_partition key, replica::assignment role) {
  const storage::log_manager::known_log known = logs_.logs().at(key);
  [[maybe_unused]] const auto opened = co_await logs_.unless_hung(
      known.directory, [this, core = known.core, key, owned = std::move(role)]() mutable -> rt::task<result<void>> {
        co_await world_.call_on(core, [&]() -> rt::task<void> {
          if (storage::log* log = logs_.find(core, key))
            co_await node_.shard_of(core).open_partition(*log, key, std::move(owned));
        });
        co_return result<void>{};
      });
}

rt::task<void> partition_roles::close(topic_id_partition key) {
  const storage::log_manager::known_log known = logs_.logs().at(key);
  [[maybe_unused]] const auto closed =
      co_await logs_.unless_hung(known.directory, [this, core = known.core, key]() -> rt::task<result<void>> {
        co_await world_.call_on(core, [&] { return node_.shard_of(core).close_partition(key); });
        co_return result<void>{};
      });
}

rt::task<void> partition_roles::remove(topic_id_partition key, offset recorded_at) {
  const std::size_t directory = logs_.logs().at(key).directory;
  co_await close(key);
  co_await recorder_.await_recorded(directory, recorded_at);
  // Before the queue, because this waits for the move's target too.
  co_await cancel_move(key);
  const auto turn = co_await removal_queues_[directory].lock();
  if (auto removed = co_await logs_.remove(key); !removed) life_.fail_node(removed.error());
}

rt::task<void> partition_roles::take_offline(std::size_t directory) {
  MOLDAU_ASSERT(logs_.has_failed(directory));
  std::map<topic_id_partition, topic_partition> affected;
  for (const auto& [key, known] : logs_.logs()) {
    const storage::log_manager::future_log* future = logs_.find_future(key);
    if (known.directory == directory || (future != nullptr && future->directory == directory)) {
      affected.emplace(key, known.partition);
    }
  }
  rt::gate leaving;
  for (const auto& [key, name] : affected) {
    leaving.spawn(
        tasks_.run_alone(name, std::bind_front(&partition_roles::leave_failed_directory, this, key, directory)));
  }
  co_await leaving.drained();
  co_await logs_.close_failed(directory);
}

rt::task<void> partition_roles::leave_failed_directory(topic_id_partition key, std::size_t directory) {
  // Earlier work may have removed the log, or made it elsewhere.
  const auto known = logs_.logs().find(key);
  if (known == logs_.logs().end()) co_return;
  const bool is_there = known->second.directory == directory;
  if (is_there) co_await close(key);
  const storage::log_manager::future_log* future = logs_.find_future(key);
  if (is_there || (future != nullptr && future->directory == directory)) co_await cancel_move(key);
}

}  // namespace moldau::broker
