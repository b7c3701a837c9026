#include "server/tiering/service.hpp"

#include <chrono>
#include <map>
#include <utility>

#include "core/config/memory_plan.hpp"
#include "core/wire/complete_start.hpp"
#include "server/broker/node_services.hpp"
#include "server/tiering/forgotten_segments.hpp"
#include "server/tiering/garbage.hpp"
#include "server/tiering/partition_jobs.hpp"
#include "server/tiering/remote_reader.hpp"
#include "server/tiering/untiered_uploads.hpp"
#include "server/tiering/upload.hpp"

namespace moldau::tiering {
namespace {

class core_service final : public broker::remote_storage {
 public:
  core_service(broker::shard& at, std::unique_ptr<async_store> store, std::shared_ptr<broker_limits> limits)
      : core_(at, std::move(store), std::move(limits)),
        slots_(at.world()),
        cache_(core_, static_cast<std::uint64_t>(
                          config::plan_memory(at.config(), at.world().core_count()).tiering_cache_bytes) /
                          at.world().core_count()),
        reader_(core_, cache_),
        deleted_(core_),
        untiered_(core_) {
    core_.spawn(run_rounds());
  }

  void update(replica::partition& partition) override {
    if (core_.is_stopping()) return;
    if (!partition.log().options().is_tiered && partition.remote() == nullptr) return untiered_.update(partition);
    auto& jobs = jobs_[partition.id()];
    if (jobs == nullptr) jobs = std::make_shared<partition_jobs>(core_, slots_, partition);
    jobs->start();
  }

  [[nodiscard]] std::optional<wire::tiering_status> status(const replica::partition& partition) const override {
    if (untiered_.exist_for(partition)) {
      return wire::tiering_status{
          .error =
              "the object store has older records of this topic, but the topic isn't tiered. Set "
              "remote.storage.enable=true to serve them again, or move its folder out of the store"};
    }
    const auto found = jobs_.find(partition.id());
    if (found == jobs_.end() || !partition.log().options().is_tiered) return std::nullopt;
    wire::tiering_status out = found->second->status();
    if (out.error.empty()) out.error = cache_.last_error(partition.id());
    return out;
  }

  [[nodiscard]] bool is_searching(const replica::partition& partition) const override {
    const auto found = jobs_.find(partition.id());
    return partition.leads() && has_gap_between_tiers(partition) &&
           (found == jobs_.end() || !found->second->has_searched_in(partition.epoch()));
  }

  rt::task<result<storage::read_result>> read(replica::partition& partition, storage::read_options wanted,
                                              rt::time_point deadline) override {
    return reader_.read(partition, wanted, deadline);
  }
  rt::task<result<std::vector<storage::aborted_transaction>>> aborted_transactions(replica::partition& partition,
                                                                                   offset from, offset to,
                                                                                   rt::time_point deadline) override {
    return reader_.aborted_transactions(partition, from, to, deadline);
  }
  rt::task<result<std::optional<storage::timestamp_offset>>> offset_for_timestamp(replica::partition& partition,
                                                                                  std::int64_t timestamp_ms,
                                                                                  rt::time_point deadline) override {
    if (timestamp_ms == wire::complete_start_timestamp) return find_complete_start(partition);
    return reader_.offset_for_timestamp(partition, timestamp_ms, deadline);
  }

  rt::task<result<void>> delete_before(replica::partition& partition, offset start, rt::time_point deadline) override {
    // The caller holds the partition, and the commit waits for metadata, which may have to close that partition first.
    const auto outcome = std::make_shared<std::optional<result<void>>>();
    core_.spawn(commit_start({.id = partition.id(), .current_epoch = partition.epoch(), .start = start}, outcome));
    while (!*outcome) {
      if (partition.closed() || !partition.leads()) co_return fail(errc::not_leader_or_follower);
      if (core_.world().now() >= deadline || core_.shard().stopping()) co_return fail(errc::request_timed_out);
      if (!co_await core_.wait_for(partition.id(), deadline)) co_return fail(errc::not_leader_or_follower);
    }
    if (**outcome) co_return result<void>();
    co_return fail((*outcome)->error().code == errc::timed_out ? errc::request_timed_out
                                                               : errc::not_leader_or_follower);
  }

  rt::task<void> stop() override {
    co_await core_.stop();
    jobs_.clear();
  }

 private:
  /// Nothing until the store has been searched.
  [[nodiscard]] std::optional<bool> has_forgotten_records(const replica::partition& partition) const {
    if (!partition.log().options().is_tiered && partition.remote() == nullptr) {
      return untiered_.is_searched(partition) ? std::optional(untiered_.exist_for(partition)) : std::nullopt;
    }
    const auto found = jobs_.find(partition.id());
    return found == jobs_.end() ? std::nullopt : found->second->has_kept_segments(partition);
  }

  rt::task<result<std::optional<storage::timestamp_offset>>> find_complete_start(const replica::partition& partition) {
    const std::optional<bool> has_forgotten = has_forgotten_records(partition);
    if (!has_forgotten) co_return fail(errc::offset_not_available);
    if (*has_forgotten) co_return fail(errc::offset_moved_to_tiered_storage);
    co_return std::optional<storage::timestamp_offset>();
  }

  rt::task<void> commit_start(metadata::remote_change change, std::shared_ptr<std::optional<result<void>>> outcome) {
    constexpr auto timeout = std::chrono::seconds(30);
    *outcome = co_await change_remote_log(core_, change, core_.world().now() + timeout);
    if (replica::partition* partition = core_.shard().find_partition(change.id)) partition->notify_remote_readers();
  }

  rt::task<void> run_rounds() {
    while (co_await core_.sleep_until(core_.after_rounds(1))) {
      std::erase_if(jobs_, [&](const auto& one) { return core_.shard().find_partition(one.first) == nullptr; });
      for (const auto& [id, partition] : core_.shard().partitions()) update(*partition);
      untiered_.forget_removed_partitions();
      if (core_.world().core() == 0) core_.spawn(deleted_.sweep());
    }
  }

  core_context core_;
  upload_slots slots_;
  download_cache cache_;
  remote_reader reader_;
  deleted_topics deleted_;
  untiered_uploads untiered_;
  std::map<topic_id_partition, std::shared_ptr<partition_jobs>> jobs_;
};

}  // namespace

std::function<std::unique_ptr<broker::remote_storage>(broker::shard&)> make_service(
    std::function<std::unique_ptr<async_store>(rt::world&)> make_store) {
  return [make = std::move(make_store), limits = std::make_shared<broker_limits>()](broker::shard& at) {
    return std::make_unique<core_service>(at, make(at.world()), limits);
  };
}

}  // namespace moldau::tiering
