#include "server/metadata/replica_count.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "server/metadata/placement.hpp"

namespace moldau::metadata {
namespace {

std::int16_t limit_to_default_replicas(std::size_t brokers) {
  return static_cast<std::int16_t>(std::clamp<std::size_t>(brokers, 1, default_replicas_max));
}

/// The voters of a node that has both roles are assumed to have both, until they register as controllers.
std::optional<broker_id> find_unstarted_voter(const image& cluster, const config::broker_config& config) {
  // Before metadata.version 3.7, controllers don't register.
  if (!config.is_broker() || !config.is_controller() || cluster.controllers->empty()) return std::nullopt;
  for (const config::voter& one : config.quorum_voters()) {
    if (cluster.find_broker(one.id) == nullptr && !cluster.controllers->contains(one.id)) return one.id;
  }
  return std::nullopt;
}

}  // namespace

std::int16_t expected_brokers(const config::broker_config& config) {
  return limit_to_default_replicas(std::max(config.quorum_voters().size(), config.quorum_bootstrap_servers().size()));
}

result<std::int16_t> fit_replicas(const image& cluster, const config::broker_config& config,
                                  std::int16_t brokers_awaited) {
  const std::size_t registered = cluster.brokers->size();
  if (std::cmp_less(registered, brokers_awaited)) {
    return fail(errc::leader_not_available,
                fmt::format("The cluster is still starting, and has {} of {} expected brokers. Try again in {} "
                            "seconds, or choose a replication factor.",
                            registered, brokers_awaited,
                            std::chrono::duration_cast<std::chrono::seconds>(late_broker_timeout).count()));
  }
  if (const auto missing = find_unstarted_voter(cluster, config);
      missing && std::cmp_less(registered, default_replicas_max)) {
    return fail(errc::leader_not_available,
                fmt::format("Node {} has never started, so the topic would get too few replicas. Start that node, or "
                            "choose a replication factor.",
                            missing->value()));
  }
  return limit_to_default_replicas(count_placeable_brokers(cluster));
}

}  // namespace moldau::metadata
