#include "broker/replication/partition_roles.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "broker/replication/directory_assignment.hpp"
#include "broker/replication/replica_monitor.hpp"
#include "broker/shard.hpp"
#include "broker/share/share_service.hpp"
#include "metadata/partition_change.hpp"
#include "replica/partition.hpp"
#include "rt/spawn.hpp"
#include "storage/log.hpp"

namespace moldau::broker {
namespace {

/// Longer than the controller waits for other replicas by default.
constexpr auto first_leaderless_warning = std::chrono::seconds(15);
constexpr auto between_leaderless_warnings = std::chrono::minutes(1);

}  // namespace

partition_roles::partition_roles(rt::world& world, storage::log_manager& logs, surroundings around,
                                 controller_channel& controllers)
    : world_(world),
      logs_(logs),
      around_(std::move(around)),
      created_(world, logs),
      isr_(world, {.self = around_.self,
                   .broker_epoch = around_.broker_epoch,
                   .ask =
                       [&controllers](const wire::protocol::alter_partition_request& what) {
                         return controllers.ask<wire::protocol::alter_partition_response>(what);
                       },
                   .tell =
                       [this](topic_id_partition id, replica::isr_answer answer) {
                         const unsigned core = storage::core_of(id.topic, id.partition, world_.core_count());
                         world_.on_core(core).post([this, core, id, told = std::move(answer)] {
                           replica::partition* found = around_.shard_of(core).find_partition(id);
                           if (found != nullptr) found->decided(told);
                         });
                       }}),
      changing_(world) {}

bool partition_roles::is_replica(const metadata::partition& of) const {
  return std::ranges::find(of.replicas, around_.self) != of.replicas.end();
}

bool partition_roles::is_new(const topic_id_partition& key, const metadata::partition& partition) const {
  const bool is_in_sync = metadata::has_replica(partition.isr, around_.self);
  // Only the replicas of a new partition are in sync while they are empty.
  if (partition.leader != no_broker && is_in_sync) return true;
  const bool is_candidate = is_in_sync || metadata::has_replica(partition.eligible_leader_replicas, around_.self) ||
                            metadata::has_replica(partition.last_known_eligible_leader_replicas, around_.self);
  return is_candidate && !around_.has_unusable_directory &&
         created_.was_never_created(key, partition.directory_of(around_.self));
}

rt::task<void> partition_roles::apply(const metadata::image& image, const metadata::image_changes* changes) {
  if (changes == nullptr || !changes->configs.empty()) throttle_.configure(image, around_.self);
  const auto alone = co_await changing_.lock();
  if (changes == nullptr) find_unreachable(image);
  co_await apply_partitions(image, changes);
  // A single broker has no replicated logs.
  if (has_failed_ || created_.is_saved() || image.brokers->size() < 2) co_return;
  if (const auto saved = co_await created_.save(); !saved) fail_for_good(saved.error());
}

void partition_roles::fail_for_good(const error& why) {
  has_failed_ = true;
  around_.on_fatal(why);
}

void partition_roles::find_unreachable(const metadata::image& image) {
  bool are_all_read = !around_.has_unusable_directory;
  for (std::size_t i = 0; i < logs_.directory_ids().size(); ++i) are_all_read = are_all_read && !logs_.has_failed(i);
  if (are_all_read) return;
  const auto& ids = logs_.directory_ids();
  image.topics.for_each([&](const topic_id& id, const auto& topic) {
    for (const auto& partition : topic->partitions) {
      if (!is_replica(*partition) || logs_.logs().contains({id, partition->id})) continue;
      const directory_id recorded = partition->directory_of(around_.self);
      const bool is_unassigned =
          recorded == metadata::unassigned_directory || recorded == metadata::migrating_directory;
      const auto index = static_cast<std::size_t>(std::ranges::find(ids, recorded) - ids.begin());
      const bool is_online = is_unassigned || (index < ids.size() && !logs_.has_failed(index));
      // As in Kafka, the failed disk's replicas aren't copied again: they could fill the other disks. And without a
      // leader to copy from, an empty log must not take the place of one that the metadata has in the wrong directory.
      const bool has_other_leader = partition->leader != no_broker && partition->leader != around_.self;
      if (!is_online || !has_other_leader) unreachable_.insert({id, partition->id});
    }
  });
}

std::vector<topic_id_partition> partition_roles::find_removed(const metadata::image& image,
                                                              const metadata::image_changes* changes) {
  const auto find = [&](const topic_id_partition& key) {
    const metadata::topic* topic = image.find_topic(key.topic);
    return topic == nullptr ? nullptr : topic->find(key.partition);
  };
  const auto is_removed = [&](const topic_id_partition& key) {
    const metadata::partition* partition = find(key);
    return partition == nullptr || !is_replica(*partition);
  };
  std::vector<topic_id_partition> out;
  if (changes == nullptr || !changes->topics_deleted.empty()) {
    for (const auto& [key, known] : logs_.logs()) {
      if (is_removed(key)) out.push_back(key);
    }
    std::erase_if(unreachable_, is_removed);
    std::erase_if(requested_directories_, [&](const auto& one) { return find(one.first) == nullptr; });
    return out;
  }
  for (const auto& [id, partitions] : changes->partitions) {
    for (const partition_id partition : partitions) {
      const topic_id_partition key{id, partition};
      if (!is_removed(key)) continue;
      unreachable_.erase(key);
      if (logs_.logs().contains(key)) out.push_back(key);
    }
  }
  return out;
}

rt::task<void> partition_roles::apply_partitions(const metadata::image& image, const metadata::image_changes* changes) {
  // What goes comes first: a topic may have been deleted and made again under its name.
  co_await remove(image, find_removed(image, changes));
  // Side by side: each new log takes several syncs, which the workers overlap, and an election of many partitions
  // doesn't wait for another core's response to each.
  rt::gate opening;
  const auto open_if_replica = [&](const metadata::topic& topic, const metadata::partition* partition) {
    if (partition != nullptr && is_replica(*partition)) opening.spawn(open(image, topic, *partition));
  };
  if (changes == nullptr) {
    image.topics.for_each([&](const topic_id&, const auto& topic) {
      for (const auto& partition : topic->partitions) open_if_replica(*topic, partition.get());
    });
  } else {
    for (const auto& [id, partitions] : changes->partitions) {
      const metadata::topic* topic = image.find_topic(id);
      if (topic == nullptr) continue;
      for (const partition_id partition : partitions) open_if_replica(*topic, topic->find(partition));
    }
  }
  co_await opening.drained();
}

storage::log_manager::disk_task partition_roles::closing_task(const topic_id_partition& key) {
  const auto postponed = postponed_removals_.find(key);
  auto closing =
      postponed == postponed_removals_.end() ? std::make_shared<storage::async_mutex>(world_) : postponed->second;
  return [this, key, closing = std::move(closing)]() -> rt::task<result<void>> {
    const auto alone = co_await closing->lock();
    const unsigned core = storage::core_of(key.topic, key.partition, world_.core_count());
    co_await world_.call_on(core, [&] { return around_.shard_of(core).close_partition(key); });
    co_return result<void>{};
  };
}

rt::task<void> partition_roles::close(topic_id_partition key) {
  [[maybe_unused]] const auto closed = co_await logs_.unless_hung(logs_.logs().at(key).directory, closing_task(key));
}

bool partition_roles::touches_stalled_disk(const topic_id_partition& key) const {
  const auto blocks = [&](std::size_t directory) { return logs_.is_stalled(directory) && !logs_.is_hung(directory); };
  const storage::log_manager::future_log* future = logs_.find_future(key);
  return blocks(logs_.logs().at(key).directory) || (future != nullptr && blocks(future->directory));
}

rt::task<void> partition_roles::remove(const metadata::image& image, std::vector<topic_id_partition> gone) {
  for (const auto& [key, closing] : postponed_removals_) gone.push_back(key);
  std::ranges::sort(gone);
  gone.erase(std::ranges::unique(gone).begin(), gone.end());
  for (const topic_id_partition& key : gone) {
    const storage::log_manager::known_log known = logs_.logs().at(key);
    const metadata::partition* successor = image.find_partition(known.partition.topic, key.partition);
    if (touches_stalled_disk(key) && (successor == nullptr || !is_replica(*successor))) {
      if (postponed_removals_.try_emplace(key, std::make_shared<storage::async_mutex>(world_)).second) {
        [[maybe_unused]] const auto closed = co_await logs_.unless_stalled(known.directory, closing_task(key));
      }
      continue;
    }
    co_await close(key);
    postponed_removals_.erase(key);
    if (auto removed = co_await logs_.remove(key); !removed) {
      fail_for_good(removed.error());
      co_return;
    }
  }
}

rt::task<void> partition_roles::take_offline(std::size_t directory) {
  const auto alone = co_await changing_.lock();
  std::set<topic_id_partition> offline;
  for (const auto& [key, known] : logs_.logs()) {
    if (known.directory == directory) offline.insert(key);
  }
  for (const topic_id_partition& key : offline) co_await close(key);
  co_await logs_.close_failed(directory);
  offline_directories_.insert(directory);
}

std::string partition_roles::describe_postponed() const {
  if (postponed_.empty()) return {};
  return fmt::format("{} new replica(s) wait for their logs, because {}", postponed_.size(), postponed_reason_);
}

rt::task<bool> partition_roles::create_postponed(const metadata::image& image) {
  const auto alone = co_await changing_.lock();
  co_await remove(image, {});
  // A few at a time, so that changes of the metadata get their turn.
  constexpr int creations_max = 64;
  int created = 0;
  while (!postponed_.empty() && !has_failed_ && created < creations_max) {
    const topic_id_partition key = *postponed_.begin();
    const metadata::topic* topic = image.find_topic(key.topic);
    const metadata::partition* partition = topic == nullptr ? nullptr : topic->find(key.partition);
    if (partition == nullptr || !is_replica(*partition) || logs_.logs().contains(key)) {
      postponed_.erase(key);
      continue;
    }
    co_await open(image, *topic, *partition);
    if (postponed_.contains(key)) break;
    ++created;
  }
  co_return created > 0;
}

rt::task<errc> partition_roles::begin_move(topic_id_partition key, std::size_t directory, bool is_cordoned) {
  const auto alone = co_await changing_.lock();
  const auto known = logs_.logs().find(key);
  const bool is_here = known != logs_.logs().end();
  if (logs_.has_failed(directory) || unreachable_.contains(key) ||
      (is_here && logs_.has_failed(known->second.directory))) {
    co_return errc::kafka_storage_error;
  }
  // It would wait for that disk, and every change of the metadata behind it.
  if (logs_.is_stalled(directory) || (is_here && touches_stalled_disk(key))) co_return errc::kafka_storage_error;
  // A move out of a cordoned directory can still be cancelled.
  if (is_cordoned && (!is_here || known->second.directory != directory)) co_return errc::invalid_replica_assignment;
  if (!is_here) {
    requested_directories_.insert_or_assign(key, logs_.directory_ids()[directory]);
    co_return errc::replica_not_available;
  }
  const auto begun = co_await logs_.begin_move(key, directory);
  if (!begun)
    world_.log().named("broker").warn("a move to another log directory can't begin: {}", begun.error().message);
  co_return begun ? errc::none : begun.error().code;
}

rt::task<result<std::uint64_t>> partition_roles::finish_move(topic_id_partition key) {
  const auto alone = co_await changing_.lock();
  const storage::log_manager::future_log* future = logs_.find_future(key);
  if (future == nullptr) co_return fail(errc::closed);
  if (!future->is_caught_up || touches_stalled_disk(key) || logs_.has_failed(future->directory) ||
      logs_.has_failed(logs_.logs().at(key).directory)) {
    co_return fail(errc::would_block, "its copy isn't ready");
  }
  const unsigned core = storage::core_of(key.topic, key.partition, world_.core_count());
  // The replica's own state may be newer than the metadata.
  const auto role = co_await world_.call_on(core, [&]() -> rt::task<std::optional<replica::assignment>> {
    shard& there = around_.shard_of(core);
    const replica::partition* partition = there.find_partition(key);
    // A leader that forgot its proposal could commit records without a replica that is in sync by now.
    if (partition == nullptr || partition->followers().has_open_proposal()) co_return std::nullopt;
    replica::assignment state = partition->state();
    state.remote = partition->remote();
    there.shares().begin_reopening(key);
    co_await there.close_partition(key);
    co_return state;
  });
  if (!role) co_return fail(errc::would_block, "it waits for the controller to change the in-sync replicas");
  auto done = co_await logs_.finish_move(key);
  if (!logs_.has_failed(logs_.logs().at(key).directory)) {
    co_await world_.call_on(core,
                            [&] { return around_.shard_of(core).open_partition(*logs_.find(core, key), key, *role); });
  }
  co_await world_.call_on(core,
                          [&]() -> rt::task<void> { co_return around_.shard_of(core).shares().end_reopening(key); });
  co_return done;
}

rt::task<bool> partition_roles::create_log(const metadata::topic& topic, const metadata::partition& partition) {
  const topic_id_partition key{topic.id, partition.id};
  if (unreachable_.contains(key)) co_return false;
  if (const auto lost = directory_missing(partition, around_.self, logs_)) {
    world_.log().named("broker").error(
        "{}-{} is in the log directory {}, which this broker doesn't have, so this replica is offline. Put that "
        "directory back into log.dirs (is its disk mounted?). If it is lost, reassign the partition. Delete the topic "
        "only if no other replica and no object store has its records.",
        topic.name, partition.id.value(), lost->to_string());
    co_return false;
  }
  const auto integrity = is_new(key, partition) ? storage::log_integrity::intact : storage::log_integrity::incomplete;
  const auto requested = requested_directories_.extract(key);
  const auto directory = requested ? requested.mapped() : directory_wanted(partition, around_.self, logs_);
  // The controller might elect a candidate that has lost records, if no open log reports the loss.
  const bool is_candidate = partition.leader == no_broker || metadata::has_replica(partition.isr, around_.self) ||
                            metadata::has_replica(partition.eligible_leader_replicas, around_.self) ||
                            metadata::has_replica(partition.last_known_eligible_leader_replicas, around_.self);
  const bool may_wait = integrity == storage::log_integrity::intact || !is_candidate || partition.replicas.size() == 1;
  const auto made = co_await logs_.create(topic.name, partition.id, topic.id, directory, integrity, may_wait);
  if (!made && made.error().code == errc::would_block && may_wait) {
    postponed_reason_ = made.error().message;
    if (postponed_.empty()) {
      world_.log().named("broker").error("{}-{} and other new replicas wait for their logs: {}", topic.name,
                                         partition.id.value(), postponed_reason_);
    }
    postponed_.insert(key);
    co_return false;
  }
  postponed_.erase(key);
  // A file system may not tell "orders" from "Orders". Whoever stopped for that would stop at every start.
  if (!made && made.error().code == errc::inconsistent_topic_id) {
    world_.log().named("broker").error("{}-{} can't be served: {}", topic.name, partition.id.value(),
                                       made.error().message);
  } else if (!made) {
    fail_for_good(made.error());
  }
  co_return made.has_value();
}

rt::task<void> partition_roles::open(const metadata::image& image, const metadata::topic& topic,
                                     const metadata::partition& partition) {
  const topic_id_partition key{topic.id, partition.id};
  if (!logs_.logs().contains(key)) {
    if (!co_await create_log(topic, partition)) co_return;
  }
  const std::size_t directory = logs_.logs().at(key).directory;
  if (logs_.has_failed(directory)) co_return;
  if (partition.replicas.size() > 1) {
    if (const auto added = co_await created_.add(key); !added) co_return fail_for_good(added.error());
    if (logs_.has_failed(directory)) co_return;
  }
  const unsigned core = storage::core_of(topic.id, partition.id, world_.core_count());
  replica::assignment role{.leader = partition.leader,
                           .epoch = partition.leader_epoch,
                           .partition_epoch = partition.partition_epoch,
                           .replicas = partition.replicas,
                           .in_sync = partition.isr,
                           .eligible = partition.eligible_leader_replicas,
                           .unclean_epoch = partition.unclean_epoch,
                           .adding = partition.adding_replicas,
                           .remote = image.find_remote_log(key)};
  [[maybe_unused]] const auto opened = co_await logs_.unless_stalled(
      directory, [this, core, key, owned = std::move(role)]() mutable -> rt::task<result<void>> {
        co_await world_.call_on(core, [&]() -> rt::task<void> {
          if (storage::log* log = logs_.find(core, key))
            co_await around_.shard_of(core).open_partition(*log, key, std::move(owned));
        });
        co_return result<void>{};
      });
  if (partition.leader == no_broker && partition.replicas.size() > 1) is_report_due_ = true;
}

rt::task<std::vector<metadata::replica_report>> partition_roles::collect_reports(
    std::shared_ptr<const metadata::image> image) {
  std::vector<metadata::replica_report> out;
  std::vector<topic_id_partition> leaderless;
  for (unsigned core = 0; core < world_.core_count(); ++core) {
    const replica_monitor& monitor = around_.shard_of(core).monitor();
    if (!monitor.has_reports()) continue;
    const auto of_core = co_await world_.call_on(
        core, [&]() -> rt::task<std::vector<metadata::replica_report>> { co_return monitor.reports(); });
    for (const metadata::replica_report& one : of_core) {
      const metadata::topic* topic = image->find_topic(one.partition.topic);
      const metadata::partition* partition = topic == nullptr ? nullptr : topic->find(one.partition.partition);
      if (partition == nullptr) continue;
      if (partition->leader == no_broker) leaderless.push_back(one.partition);
      // The controller needn't hear of a replica that is being filled, unless it counts on it.
      if (partition->leader == no_broker || one.condition == metadata::log_condition::corrupt ||
          one.condition == metadata::log_condition::ahead_of_leader ||
          metadata::has_replica(partition->eligible_leader_replicas, around_.self)) {
        out.push_back(one);
      }
    }
  }
  warn_of_leaderless(*image, leaderless);
  co_return out;
}

void partition_roles::warn_of_leaderless(const metadata::image& image,
                                         const std::vector<topic_id_partition>& leaderless) {
  if (leaderless.empty()) return next_leaderless_warning_.reset();
  if (!next_leaderless_warning_) next_leaderless_warning_ = world_.now() + first_leaderless_warning;
  if (world_.now() < *next_leaderless_warning_) return;
  next_leaderless_warning_ = world_.now() + between_leaderless_warnings;
  const metadata::topic& topic = *image.find_topic(leaderless.front().topic);
  const metadata::partition& partition = *topic.find(leaderless.front().partition);
  std::vector<broker_id> absent = partition.replicas;
  std::erase_if(absent, [&](broker_id id) {
    const metadata::broker_registration* broker = image.find_broker(id);
    return broker != nullptr && broker->active();
  });
  const std::string remedy = absent.empty() ? "Bring back the log directories that are missing"
                                            : fmt::format("Start broker(s) {}", list_brokers(absent));
  world_.log()
      .named("replicas")
      .warn(
          "{} partition(s), such as {}-{}, have no leader: no running replica is known to hold every acknowledged "
          "record. "
          "{}, or accept that records may be lost: moldau cluster elect --unclean {}",
          leaderless.size(), topic.name, partition.id.value(), remedy, topic.name);
}

}  // namespace moldau::broker
