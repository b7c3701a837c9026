#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "moldau/core/ids.hpp"
#include "moldau/core/topic_partition.hpp"
#include "testing/sim/simulator.hpp"
#include "tests/sim/broker_process.hpp"
#include "tests/sim/record_ledger.hpp"
#include "tests/sim/verdict.hpp"

namespace moldau::metadata {
class image;
}  // namespace moldau::metadata
namespace moldau::replica {
class partition;
}  // namespace moldau::replica
namespace moldau::storage {
class log;
}  // namespace moldau::storage

namespace moldau::scenarios {

/// Whether the controllers of a `broker_group` are brokers too.
enum class controller_roles : std::uint8_t { combined, dedicated };

/// Whether the nodes of a `broker_group` get the usual properties of tests, or only those that a node can't do without.
enum class node_tuning : std::uint8_t { for_tests, none };

/// Several whole nodes in one cluster. The first three are its controllers; the node at index `i` has the id `i + 1`.
class broker_group {
 public:
  /// Of `__consumer_offsets`.
  static constexpr std::int32_t offsets_partitions = 2;

  broker_group(testing::sim::simulator& world, std::size_t size, std::string_view properties, verdict& out,
               controller_roles roles = controller_roles::combined, node_tuning tuning = node_tuning::for_tests);

  [[nodiscard]] std::size_t size() const { return brokers_.size(); }
  [[nodiscard]] broker_process& at(std::size_t i) { return *brokers_[i]; }
  [[nodiscard]] static bool is_controller(std::size_t i) { return i < 3; }
  [[nodiscard]] bool is_broker(std::size_t i) const {
    return roles_ == controller_roles::combined || !is_controller(i);
  }
  /// Of all brokers, for a client's `bootstrap_servers`.
  [[nodiscard]] const std::vector<std::string>& addresses() const { return addresses_; }

  /// Starts all and waits until they serve clients.
  void start();
  /// That node's next process gets these lines behind its usual properties.
  void reconfigure(std::size_t i, std::string_view more);
  /// Lets time pass, looks who leads meanwhile, and notes a process that ends by itself.
  void live(rt::duration time);
  /// Lets time pass until `holds` says so. False if that takes longer than `limit`, or a check fails.
  bool live_until(const std::function<bool()>& holds, rt::duration limit);
  /// `watcher` is called each time that `live` looks at the nodes; may be null.
  void set_watcher(std::function<void()> watcher) { watcher_ = std::move(watcher); }
  /// Starts those that don't run.
  void revive();
  /// Until all serve clients again. False if that takes too long though nothing fails.
  bool all_ready();

  /// What keeps one of the disks from being lost now without harm: a replica that isn't in sync, or a controller that
  /// lacks metadata that is committed. Empty if nothing does.
  [[nodiscard]] std::string find_gap() const;
  /// The part of `find_gap` that is about nodes and the metadata quorum.
  [[nodiscard]] std::string find_node_gap() const;
  /// The rest: a sentence for each partition that has a gap. Only while there is no gap of nodes.
  [[nodiscard]] std::map<topic_id_partition, std::string> find_partition_gaps() const;
  /// A broker leads a partition that the newest metadata gives to another.
  [[nodiscard]] bool has_deposed_leader() const;

  /// Among the nodes that are ready; null if there is none.
  [[nodiscard]] broker::node* active_controller() const;
  [[nodiscard]] std::shared_ptr<const metadata::image> newest_image() const;
  /// Null unless that node is ready and has the partition.
  [[nodiscard]] replica::partition* find_replica(std::size_t broker, const std::string& topic,
                                                 partition_id partition) const;
  /// Of all series of a counter, on all nodes that are ready.
  [[nodiscard]] double sum_of_counter(std::string_view name) const;

  /// That no epoch of any partition, nor of the metadata quorum, has two leaders.
  void check_leaders();
  /// That all replicas of the topic's partitions hold the same bytes below their high watermarks; nothing may run
  /// against it. Waits until all have caught up.
  void check_replicas(const std::string& topic, std::int32_t partitions);
  /// That all nodes have the same metadata, as far as it is committed.
  void check_metadata();

 private:
  struct replica_end {
    offset log_start;
    offset high_watermark;
    offset log_end;
    friend bool operator==(const replica_end&, const replica_end&) = default;
  };
  [[nodiscard]] std::optional<replica_end> end_of(std::size_t broker, const std::string& topic, partition_id partition);
  /// Of a log that lives on that core.
  [[nodiscard]] std::string contents_of(std::size_t broker, storage::log& log, unsigned core, offset from, offset to);

  testing::sim::simulator& world_;
  verdict& out_;
  controller_roles roles_;
  std::function<void()> watcher_;
  std::vector<std::unique_ptr<broker_process>> brokers_;
  std::vector<std::string> properties_;
  std::vector<std::string> addresses_;
  std::map<std::pair<topic_id_partition, leader_epoch>, broker_id> leaders_;
  std::map<leader_epoch, broker_id> quorum_leaders_;
};

}  // namespace moldau::scenarios
