#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/rt/spawn.hpp"
#include "core/wire/node_report.hpp"
#include "server/broker/lag/backlog.hpp"

namespace moldau::broker {

class broker_link;
class control_plane;

/// The progress of a consumer group or a share group.
struct group_lag {
  struct position {
    topic_id_partition id;
    /// The committed offset, or a share group's start offset. An assigned partition may have none.
    offset at = no_offset;
    /// The records after `at` that a share group has finished.
    std::int64_t finished = 0;
    /// Empty if a leader or a share coordinator hasn't responded.
    std::optional<backlog> waiting = {};
  };

  std::string id;
  bool is_share_group = false;
  std::size_t members = 0;
  std::map<std::string, std::vector<position>> topics = {};
  /// By the label of their reason.
  std::map<std::string_view, std::uint64_t> rebalance_totals = {};
  wire::rebalance_report recent_rebalances = {};
};

/// Measures the lag of the groups that this broker coordinates, when asked. Lives on core 0.
class lag_meter {
 public:
  explicit lag_meter(control_plane& owner);
  ~lag_meter();

  /// Returns within three seconds, with the results so far. Overlapping calls share one measurement.
  [[nodiscard]] rt::task<std::vector<group_lag>> measure();
  /// Call it after the shards have closed.
  rt::task<void> stop();

 private:
  struct measurement;

  rt::task<void> run(std::shared_ptr<measurement> into);
  rt::task<void> measure_share_groups(std::vector<group_lag>& groups);

  control_plane& node_;
  std::unique_ptr<broker_link> link_;
  std::shared_ptr<measurement> current_;
  rt::gate running_;
  bool is_stopped_ = false;
};

}  // namespace moldau::broker
