#include "admin/cli/cluster/stop_check.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "admin/cli/text/table.hpp"
#include "admin/operations/risks.hpp"
#include "server/metadata/reassignment.hpp"

namespace moldau::cli {
namespace {

void add_outage(const stop_rules& rules, std::string_view kind, const std::string& effect, std::string_view remedy,
                stop_verdict& out) {
  if (std::ranges::count(rules.allowed_outages, kind) > 0) return out.warnings.push_back(effect);
  out.obstacles.push_back(fmt::format("{}. {}, or accept that with --allow {}", effect, remedy, kind));
  out.is_final = true;
}

void check_voter_stop(broker_id node, const stop_facts& cluster, const stop_rules& rules, stop_verdict& out) {
  std::vector<std::int32_t> missing;
  for (const broker_id id : cluster.voters) {
    if (id != node && !cluster.working_voters.contains(id)) missing.push_back(id.value());
  }
  const std::size_t majority = cluster.voters.size() / 2 + 1;
  const std::size_t others = cluster.voters.size() - cluster.voters.count(node);
  const std::size_t left = others - missing.size();
  if (!missing.empty() && (left < majority || rules.is_strict)) {
    out.obstacles.push_back(fmt::format("{}these voters are down or catching up: {}",
                                        left < majority ? "the quorum would have no majority, because " : "",
                                        fmt::join(missing, ", ")));
  }
  if (!cluster.voters.contains(node)) return;
  if (others < majority) {
    add_outage(
        rules, outage::quorum,
        "the quorum would have no leader, because it has only " + counted(cluster.voters.size(), "voter", "voters"),
        "Run three voters", out);
  } else if (left == majority) {
    out.warnings.push_back(fmt::format("the quorum has no spare voter while node {} is away", node.value()));
  }
}

void check_replica_stop(broker_id node, const stop_facts& cluster, const stop_rules& rules, stop_verdict& out) {
  std::set<std::string> single;
  std::set<std::string> blocked;
  std::vector<std::string> behind;
  std::vector<std::string> failing;
  for (const stop_partition& one : cluster.partitions) {
    const client::described_partition& placed = one.placement;
    if (std::ranges::count(placed.replicas, node) == 0) continue;
    const std::size_t replicas = placed.replicas.size();
    const std::size_t needed =
        metadata::in_sync_needed(static_cast<std::int32_t>(one.min_in_sync), replicas, one.adding);
    const auto left = static_cast<std::size_t>(std::ranges::count_if(
        placed.in_sync_replicas, [&](broker_id id) { return id != node && cluster.running_brokers.contains(id); }));
    const std::string name = fmt::format("{}-{}", one.topic, placed.id.value());
    if (std::ranges::count(placed.in_sync_replicas, node) == 0) {
      // The stop makes nothing worse, and a restart may be the repair.
      if (left < needed) failing.push_back(name);
      continue;
    }
    if (replicas <= needed) (replicas == 1 ? single : blocked).insert(one.topic);
    if (left + 1 < replicas && (left < needed || rules.is_strict)) behind.push_back(name);
  }
  using operations::name_some;
  if (!behind.empty())
    out.obstacles.push_back("these partitions have too few other replicas in sync: " + name_some(behind));
  if (!failing.empty())
    out.warnings.push_back("these partitions already refuse writes with acks=all: " + name_some(failing));
  if (!single.empty()) {
    add_outage(rules, outage::single_replica,
               "these topics would be offline, because they have only one replica: " +
                   name_some({single.begin(), single.end()}),
               "Add replicas with 'moldau cluster replicate'", out);
  }
  if (!blocked.empty()) {
    add_outage(rules, outage::blocked_writes,
               "these topics would refuse writes with acks=all, because they have no more replicas than "
               "min.insync.replicas: " +
                   name_some({blocked.begin(), blocked.end()}),
               "Add replicas with 'moldau cluster replicate', lower that property", out);
  }
}

}  // namespace

stop_verdict check_stop(broker_id node, const stop_facts& cluster, const stop_rules& rules) {
  stop_verdict out;
  check_voter_stop(node, cluster, rules, out);
  check_replica_stop(node, cluster, rules, out);
  return out;
}

}  // namespace moldau::cli
