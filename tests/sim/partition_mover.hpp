#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "core/rt/task.hpp"
#include "testing/sim/simulator.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"

namespace moldau::scenarios {

/// An operator who starts, changes, cancels and throttles reassignments of any partition, whatever else happens.
/// Partitions keep three or four replicas.
class partition_mover {
 public:
  /// `throttled_topic` is the one whose replicas are throttled at times.
  partition_mover(testing::sim::simulator& world, broker_group& brokers, cluster_operator& by,
                  std::string throttled_topic);

  void start();
  /// Starts no more moves, lifts the throttle and turns automatic balancing off.
  void stop() { is_stopping_ = true; }
  [[nodiscard]] bool has_stopped() const { return has_stopped_; }

 private:
  rt::task<void> run();
  rt::task<void> move_some_partition();
  rt::task<errc> set_throttle(bool is_on);
  [[nodiscard]] std::vector<std::size_t> some_target();

  testing::sim::simulator& world_;
  broker_group& brokers_;
  cluster_operator& operator_;
  std::string throttled_topic_;
  bool is_stopping_ = false;
  bool has_stopped_ = false;
};

/// A file of one of the topic's partitions on a node that is no replica of it, or in a second log directory; empty if
/// there is none. A start keeps such files as `-stray` on purpose, as they may be the only copy; those don't count.
[[nodiscard]] std::string find_leftover_file(broker_group& brokers, const std::string& topic);

}  // namespace moldau::scenarios
