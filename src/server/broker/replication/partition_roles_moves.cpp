// The steps of a move between log directories that must not overlap with other work on the replica.
#include <memory>
#include <optional>
#include <utility>

#include "server/broker/node_services.hpp"
#include "server/broker/publishing/log_configs.hpp"
#include "server/broker/replication/partition_roles.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/share/share_service.hpp"
#include "server/replica/partition.hpp"

namespace moldau::broker {

rt::task<void> partition_roles::cancel_move(topic_id_partition key) {
  // A move to the log's own directory only cancels, which can't fail.
  [[maybe_unused]] const auto cancelled = co_await logs_.begin_move(key, logs_.logs().at(key).directory);
}

rt::task<errc> partition_roles::begin_move(topic_id_partition key, topic_partition name, std::size_t directory,
                                           bool is_cordoned) {
  // The replica's turn wouldn't come.
  if (logs_.logs().contains(key) && touches_stalled_disk(key)) co_return errc::kafka_storage_error;
  errc out = errc::none;
  co_await tasks_.run_alone(std::move(name),
                            [&]() -> rt::task<void> { out = co_await begin_move_alone(key, directory, is_cordoned); });
  co_return out;
}

rt::task<errc> partition_roles::begin_move_alone(topic_id_partition key, std::size_t directory, bool is_cordoned) {
  const auto known = logs_.logs().find(key);
  const bool is_here = known != logs_.logs().end();
  if (logs_.has_failed(directory) || unreachable_.contains(key) ||
      (is_here && logs_.has_failed(known->second.directory))) {
    co_return errc::kafka_storage_error;
  }
  // It would wait for that disk, and the replica's next role behind it.
  if (logs_.is_stalled(directory) || (is_here && touches_stalled_disk(key))) co_return errc::kafka_storage_error;
  // A move out of a cordoned directory can still be cancelled.
  if (is_cordoned && (!is_here || known->second.directory != directory)) co_return errc::invalid_replica_assignment;
  if (!is_here) {
    requested_directories_.insert_or_assign(key, logs_.directory_ids()[directory]);
    co_return errc::replica_not_available;
  }
  const auto begun = co_await logs_.begin_move(key, directory);
  if (!begun) node_.log().warn("a move to another log directory can't begin: {}", begun.error().message);
  co_return begun ? errc::none : begun.error().code;
}

rt::task<result<std::uint64_t>> partition_roles::finish_move(topic_id_partition key) {
  result<std::uint64_t> out = 0;
  co_await tasks_.run_alone(logs_.logs().at(key).partition,
                            [&]() -> rt::task<void> { out = co_await finish_move_alone(key); });
  co_return out;
}

rt::task<result<std::uint64_t>> partition_roles::finish_move_alone(topic_id_partition key) {
  const storage::log_manager::future_log* future = logs_.find_future(key);
  if (future == nullptr) co_return fail(errc::closed);
  if (!future->is_caught_up || touches_stalled_disk(key) || logs_.has_failed(future->directory) ||
      logs_.has_failed(logs_.logs().at(key).directory)) {
    co_return fail(errc::would_block, "its copy isn't ready");
  }
  const storage::log_manager::known_log source = logs_.logs().at(key);
  // The replica's own state may be newer than the metadata.
  const auto role = std::make_shared<replica::assignment>();
  MOLDAU_CO_TRY(co_await logs_.unless_hung(source.directory, [this, key, role, core = source.core] {
    return world_.task_on(core, [this, key, role, core]() -> rt::task<result<void>> {
      shard& there = node_.shard_of(core);
      const replica::partition* partition = there.find_partition(key);
      // A leader that forgot its proposal could commit records without a replica that is in sync by now.
      if (partition == nullptr || partition->followers().has_open_proposal()) {
        co_return fail(errc::would_block, "it waits for the controller to change the in-sync replicas");
      }
      *role = partition->state();
      role->remote = partition->remote();
      there.shares().begin_reopening(key);
      co_await there.close_partition(key);
      co_return result<void>{};
    });
  }));
  auto done = co_await logs_.finish_move(key);
  // The publisher couldn't pass a change of the options to the closed log.
  co_await set_log_options(world_, logs_, key, log_options_of(view_, source.partition.topic));
  if (!logs_.has_failed(logs_.logs().at(key).directory)) co_await assign(key, *role);
  co_await world_.call_on(
      source.core, [&]() -> rt::task<void> { co_return node_.shard_of(source.core).shares().end_reopening(key); });
  co_return done;
}

}  // namespace moldau::broker
