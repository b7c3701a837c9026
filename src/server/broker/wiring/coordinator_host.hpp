#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "core/rt/callback_list.hpp"
#include "core/rt/completion.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "core/wire/batch_builder.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/coord/coordinator.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/async_mutex.hpp"

namespace moldau::broker {

class shard;

/// Runs one core's coordinators of one internal topic: one for each partition that is led here. It loads a coordinator
/// from the log when the lead begins, appends its writes as a produce with acks=all would, and feeds it the time and
/// the commits until the lead ends.
class coordinator_host {
 public:
  /// All are constants.
  struct options {
    std::string_view topic;
    std::string_view log_name;
    /// The setting that says how many bytes a load reads at a time.
    std::string_view load_buffer_property;
  };

  coordinator_host(shard& at, options options);
  coordinator_host(const coordinator_host&) = delete;
  coordinator_host& operator=(const coordinator_host&) = delete;
  virtual ~coordinator_host();

  /// Ignores partitions of other topics.
  void open(replica::partition& partition);
  /// Call before the partition closes or changes its leader.
  void close(const replica::partition& partition);
  /// Parked requests were answered when the shard began to stop; returns when none of the host's tasks runs.
  rt::task<void> stop();

  /// Appends a transaction marker to a partition of the topic, and passes it to the coordinator in log order.
  /// Errors: as `replica::partition::append`; `not_leader_or_follower` while the coordinator loads, too.
  [[nodiscard]] result<storage::append_info> append_marker(replica::partition& partition, shared_bytes batch,
                                                           producer_id producer, bool commit);

 protected:
  struct slot : std::enable_shared_from_this<slot> {
    /// Invalid once `closing` is set.
    replica::partition* partition = nullptr;
    std::unique_ptr<coord::coordinator> coordinator;
    wire::batch_builder builder;
    bool loading = false;
    bool active = false;
    bool closing = false;
    bool flush_posted = false;
    bool committing = false;
    std::unique_ptr<rt::timer> timer;
    std::int64_t timer_at_ms = 0;
  };

  [[nodiscard]] virtual std::unique_ptr<coord::coordinator> make_coordinator(partition_id partition,
                                                                             coord::runtime::appender appender) = 0;
  [[nodiscard]] virtual wire::codec codec() const { return wire::codec::none; }

  /// Call when the shard has a new view of the cluster.
  void refresh();
  /// Errors: `not_coordinator`, `coordinator_load_in_progress`.
  [[nodiscard]] result<std::shared_ptr<slot>> find(partition_id partition) const;
  [[nodiscard]] bool is_loading() const;
  [[nodiscard]] coord::instant now() const;
  /// Call after each call into a coordinator: schedules its flush, its commit notices and its timer.
  void drive(slot& one);

  shard& shard_;
  rt::world& world_;
  std::map<partition_id, std::shared_ptr<slot>> slots_;

 private:
  void start(slot& one);
  /// `max.message.bytes` of the topic, as it is now.
  [[nodiscard]] std::size_t batch_bytes_max() const;
  void limit_batches(slot& one) const;
  rt::task<void> load(std::shared_ptr<slot> one);
  rt::task<result<void>> replay(slot& one);
  /// Suspends now and then. Errors: `not_coordinator` if the partition has been given up meanwhile.
  rt::task<result<void>> replay_batch(slot& one, wire::batch_view batch);
  [[nodiscard]] result<offset> append(slot& one, std::span<const coord::record> records,
                                      coord::transaction_writer transaction);
  rt::task<void> next_turn();
  rt::task<void> flush_soon(std::shared_ptr<slot> one);
  rt::task<void> follow_commits(std::shared_ptr<slot> one);
  void arm(slot& one);
  void resign_all();

  options options_;
  /// One partition of a disk loads at a time, so that a start takes few buffers and a hung disk delays no other.
  std::map<const rt::world*, storage::async_mutex> loading_;
  /// By loads, since the core's other work had its turn.
  std::size_t replayed_bytes_ = 0;
  rt::callback on_stop_;
  rt::gate running_;
  bool stopping_ = false;
};

/// A host whose `make_coordinator` makes coordinators of this type.
template <typename Coordinator>
class host_of : public coordinator_host {
 public:
  using coordinator_host::coordinator_host;

  /// Runs `act(coordinator, now, reply)` on the coordinator of that partition, which must be this core's, and waits for
  /// the reply; calls `taken` in between. Errors: `not_coordinator`, `coordinator_load_in_progress`.
  template <typename Result, typename Act, typename Taken>
  rt::task<result<Result>> call(partition_id partition, Act act, Taken taken) {
    auto found = find(partition);
    if (!found) co_return std::unexpected<error>(std::move(found).error());
    rt::completion<Result> done;
    // The reply comes from inside the coordinator, which must not be entered again before it has returned.
    act(coordinator_in(**found), now(), coord::reply<Result>([&done, &world = world_](Result value) {
          world.post([&done, held = std::move(value)]() mutable { done.set(std::move(held)); });
        }));
    drive(**found);
    found = {};
    taken();
    co_return co_await done;
  }

  /// The coordinators of this core. Errors: `coordinator_load_in_progress`.
  [[nodiscard]] result<std::vector<const Coordinator*>> all() const {
    if (is_loading()) return fail(errc::coordinator_load_in_progress, "A coordinator is being loaded.");
    return loaded();
  }
  /// The same without those that are being loaded.
  [[nodiscard]] std::vector<const Coordinator*> loaded() const {
    std::vector<const Coordinator*> out;
    for (const auto& [id, one] : slots_) {
      if (one->active && !one->closing) out.push_back(&coordinator_in(*one));
    }
    return out;
  }

 protected:
  [[nodiscard]] static Coordinator& coordinator_in(slot& one) { return static_cast<Coordinator&>(*one.coordinator); }

  /// Runs `act(coordinator, now)` on each loaded coordinator.
  template <typename Act>
  void for_each_loaded(Act act) {
    const auto slots = slots_;
    for (const auto& [id, one] : slots) {
      if (!one->active || one->closing) continue;
      act(coordinator_in(*one), now());
      drive(*one);
    }
  }
};

}  // namespace moldau::broker
