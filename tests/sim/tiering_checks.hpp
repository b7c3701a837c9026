#pragma once

#include <set>
#include <span>
#include <string>

#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/memory_store.hpp"
#include "tests/sim/verdict.hpp"

namespace moldau::scenarios {

/// Adds tiered storage to a group of four brokers: a store with faults, the operator's actions, and the checks.
///
/// It keeps a topic of its own, `events`, for the actions that lose records on purpose. Its replicas are the one broker
/// that isn't a controller and another, so either can be down while the quorum works.
class tiering_checks {
 public:
  static constexpr std::string_view properties = R"(
remote.log.storage.system.enable=true
moldau.tiering.url=simulated
moldau.tiering.cache.bytes=1048576
remote.log.manager.task.interval.ms=400
log.local.retention.ms=600
log.segment.delete.delay.ms=500
auto.leader.rebalance.enable=false
)";
  static constexpr std::size_t brokers = 4;

  /// Before the brokers start.
  tiering_checks(testing::sim::simulator& world, broker_group& group, cluster_operator& by, verdict& out);

  void begin();
  /// Runs until shortly after one of the store's next writes.
  void aim_at_upload();
  /// Gives the store a random fault, or none.
  void disturb_store();
  /// With all brokers running: a move or a lost disk for one of `topics`, and an action on `events`.
  void operate(std::span<const std::string_view> topics);
  void heal() { store_.set_fault(memory_store::fault::none); }
  /// Waits until these topics have records only in the store, so that a reader must use it.
  void await_local_deletion(std::span<const std::string_view> topics);
  /// Reads `events`, and waits until the store has no object that the metadata doesn't list.
  void finish();

 private:
  void await(std::string_view what, const std::function<bool()>& holds, rt::duration limit = std::chrono::minutes(2));
  [[nodiscard]] replica::partition* leader_of(std::string_view topic) const;
  [[nodiscard]] rt::endpoint address_of(const replica::partition& leader) const;
  void await_in_sync();
  void take_action(std::span<const std::string_view> topics);
  void check_tiers();
  [[nodiscard]] std::string find_orphan();
  void create_events();
  void write_events(std::size_t count);
  void await_events_uploaded();
  void elect_uncleanly();
  void delete_events();
  void check_events();
  rt::task<errc> fetch_events(rt::endpoint from, offset& position, std::vector<std::size_t>& into);
  rt::task<errc> delete_records(rt::endpoint at);

  testing::sim::simulator& world_;
  broker_group& group_;
  cluster_operator& operator_;
  verdict& out_;
  memory_store store_;
  std::size_t voter_replica_ = 0;
  bool has_elected_uncleanly_ = false;
  rt::duration next_check_{};
  std::set<std::uint64_t> checked_attempts_;
  /// Events are numbered as they are written. These must be readable, and those below `deleted_below_` must not be.
  std::set<std::size_t> expected_;
  std::size_t next_event_ = 0;
  std::size_t deleted_below_ = 0;
};

}  // namespace moldau::scenarios
