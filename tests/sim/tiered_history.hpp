#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/broker_group.hpp"
#include "tests/sim/cluster_operator.hpp"
#include "tests/sim/memory_store.hpp"
#include "tests/sim/verdict.hpp"

namespace moldau::scenarios {

/// A tiered topic for a run that rolls the metadata back. Its records leave the disks soon, and the store must keep
/// and serve each one whatever the metadata forgets.
class tiered_history {
 public:
  static constexpr std::string_view properties = R"(
remote.log.storage.system.enable=true
moldau.tiering.url=simulated
remote.log.manager.task.interval.ms=400
)";

  /// Before the brokers start.
  tiered_history(testing::sim::simulator& world, broker_group& group, cluster_operator& by, verdict& out);

  void create(const std::vector<std::size_t>& replicas);
  /// Writes a record, and waits until only the store has it.
  void write();
  /// Uploads until the forgotten numbers are used up, lets the sweeps run, and looks for every record in the store and
  /// in a consumer's responses.
  void check();

 private:
  /// Runs without the group's checks: a rollback repeats the metadata quorum's epochs.
  void await(std::string_view what, const std::function<bool()>& holds);
  /// All values in a row.
  rt::task<result<std::string>> read_all();

  testing::sim::simulator& world_;
  broker_group& group_;
  cluster_operator& operator_;
  verdict& out_;
  memory_store store_;
  std::vector<std::size_t> replicas_;
  std::vector<std::string> values_;
};

}  // namespace moldau::scenarios
