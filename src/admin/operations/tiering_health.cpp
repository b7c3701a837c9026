#include "admin/operations/tiering_health.hpp"

#include <fmt/format.h>

namespace moldau::operations {

void add_tiering_problem(broker_id broker, const std::vector<client::described_log_dir>& directories,
                         std::vector<std::string>& problems) {
  std::vector<const client::log_dir_replica*> stuck;
  for (const client::described_log_dir& directory : directories) {
    for (const client::log_dir_replica& replica : directory.replicas) {
      if (!replica.tiering_error.empty()) stuck.push_back(&replica);
    }
  }
  if (stuck.empty()) return;
  const topic_partition& first = stuck.front()->partition;
  const std::string others = stuck.size() == 1 ? "" : fmt::format(" and {} more", stuck.size() - 1);
  problems.push_back(fmt::format("tiered storage is stuck on broker {} for {}-{}{}: {}", broker.value(), first.topic,
                                 first.partition.value(), others, stuck.front()->tiering_error));
}

}  // namespace moldau::operations
