#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "server/metadata/image.hpp"
#include "server/metadata/replica_report.hpp"

namespace moldau::broker {

class node_services;

/// Collects the state of the replicas that the controller has to know for its elections. Lives on core 0.
class replica_reports {
 public:
  explicit replica_reports(node_services& node) : node_(node) {}

  /// The reports for the next heartbeat. Also warns of partitions that have had no leader for long.
  [[nodiscard]] rt::task<std::vector<metadata::replica_report>> collect(std::shared_ptr<const metadata::image> image);

 private:
  void warn_of_leaderless(const metadata::image& image, const std::vector<topic_id_partition>& leaderless);

  node_services& node_;
  std::optional<rt::time_point> next_leaderless_warning_;
};

}  // namespace moldau::broker
