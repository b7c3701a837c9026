#include <fmt/format.h>

#include <string>
#include <utility>

#include "admin/cli/cluster/cluster_commands.hpp"
#include "admin/cli/cluster/cluster_state.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/operations/health.hpp"

namespace moldau::cli {
namespace {

result<operations::health_report> read_health(const context& in) {
  MOLDAU_TRY_ASSIGN(auto admin, connect_to_cluster(in));
  MOLDAU_TRY_ASSIGN(const auto cluster, admin.describe_cluster().get());
  return operations::check_health(admin, cluster, probe_quorum(in));
}

void print_health_json(const operations::health_report& health) {
  json quorum = nullptr;
  if (health.quorum) {
    quorum = {{"leader", health.quorum->leader.value()},
              {"voters", health.quorum->voters.size()},
              {"spare_voters", health.outline.spare_voters}};
  }
  print_json({{"healthy", health.problems.empty()},
              {"quorum", std::move(quorum)},
              {"brokers", health.brokers},
              {"fenced_brokers", health.fenced},
              {"partitions", health.partitions},
              {"single_replica_partitions", health.single_replica_partitions},
              {"offline_partitions", health.offline},
              {"under_replicated_partitions", health.under_replicated},
              {"problems", health.problems},
              {"warnings", health.warnings},
              {"unknown", health.unknown}});
}

void print_health_text(const operations::health_report& health) {
  fmt::print("{}\n", health.problems.empty() ? "healthy" : "unhealthy");
  if (health.quorum) {
    fmt::print("quorum      leader {}, {}, {} more may fail\n", health.quorum->leader.value(),
               counted(health.quorum->voters.size(), "voter", "voters"), health.outline.spare_voters);
  } else {
    fmt::print("quorum      no leader\n");
  }
  fmt::print("brokers     {}, {} fenced\n", health.brokers, health.fenced.size());
  fmt::print("partitions  {}, {} offline, {} under-replicated\n", health.partitions, health.offline.size(),
             health.under_replicated.size());
  if (health.brokers > 1 && health.single_replica_partitions > 0) {
    fmt::print("            {} with only one replica, offline whenever its broker is down\n",
               health.single_replica_partitions);
  }
  for (const std::string& problem : health.problems) fmt::print("- {}\n", printable(problem));
  for (const std::string& warning : health.warnings) fmt::print("warning: {}\n", printable(warning));
  for (const std::string& text : health.unknown) fmt::print("unknown: {}\n", printable(text));
}

}  // namespace

int cluster_health(const context& in, bool is_strict) {
  const auto health = read_health(in);
  if (!health) return report(in, health.error(), "checking the cluster");
  if (in.output == output_form::json) {
    print_health_json(*health);
  } else {
    print_health_text(*health);
  }
  return health->problems.empty() && (!is_strict || health->warnings.empty()) ? exit_ok : exit_failed;
}

}  // namespace moldau::cli
