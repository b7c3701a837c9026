#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "admin/mirror/site.hpp"
#include "admin/mirror/state.hpp"

namespace moldau::mirror {

struct topic_status {
  enum class stage : std::uint8_t { mirroring, sealed, promoted };

  stage state = stage::mirroring;
  std::string source_cluster;
  /// As the mirror last reported them. Empty for a promoted topic.
  std::vector<partition_progress> partitions = {};
  /// The mirror has reported a problem of the whole topic.
  bool has_problem = false;
  /// The last mirror of its source has chosen it, and hasn't ended with a promotion.
  bool is_followed = true;
  /// That mirror has missed its reports.
  bool is_outdated = false;

  /// The sum of the partitions. Empty while one of them is unknown, and instead of a 0 that may no longer be true.
  [[nodiscard]] std::optional<std::int64_t> lag_records() const;
  /// The earliest of the partitions; -1 if one of them has never caught up.
  [[nodiscard]] std::int64_t caught_up_ms() const;
  /// The stage, or "unfollowed", "stopped" or "stuck" instead of "mirroring".
  [[nodiscard]] std::string state_name() const;
};

struct status {
  /// By source cluster.
  std::map<std::string, link_record> links;
  std::map<std::string, topic_status> topics;

  /// A line for each thing that needs the operator.
  [[nodiscard]] std::vector<std::string> list_problems() const;
};

/// Needs neither the source nor a running mirror.
[[nodiscard]] rt::task<result<status>> read_status(site& destination);

}  // namespace moldau::mirror
