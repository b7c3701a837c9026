#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "admin/cli/admin/loss_warnings.hpp"
#include "admin/cli/cluster/cluster_commands.hpp"
#include "admin/cli/cluster/cluster_state.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"

namespace moldau::cli {
namespace {

result<std::vector<topic_partition>> partitions_to_elect(client::admin& admin, const cluster_arguments& told) {
  MOLDAU_TRY_ASSIGN(const auto described, admin.describe_topics(told.topics).get());
  std::vector<topic_partition> out;
  for (const auto& [name, topic] : described) {
    if (!topic) return std::unexpected(topic.error());
    for (const std::int32_t wanted : told.partitions) {
      if (wanted < 0 || wanted >= std::ssize(topic->partitions)) {
        return fail(errc::unknown_topic_or_partition, fmt::format("{} has no partition {}", name, wanted));
      }
    }
    for (const client::described_partition& partition : topic->partitions) {
      if (told.partitions.empty() ||
          std::ranges::find(told.partitions, partition.id.value()) != told.partitions.end()) {
        out.push_back({name, partition.id});
      }
    }
  }
  return out;
}

/// The controller sends these two codes without a message.
error explain_failed_election(error why) {
  if (why.code == errc::preferred_leader_not_available) {
    why.message = "its preferred replica is down or out of sync";
  } else if (why.code == errc::eligible_leaders_not_available) {
    why.message = "none of its replicas runs: start one of their brokers, or reassign it if their disks are lost";
  }
  return why;
}

}  // namespace

int cluster_elect(const context& in, const cluster_arguments& told) {
  if (told.topics.empty() && !told.partitions.empty()) return report_usage("--partition needs a topic");
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  std::optional<std::vector<topic_partition>> partitions;
  if (!told.topics.empty()) {
    auto named = partitions_to_elect(*admin, told);
    if (!named) return report(in, named.error(), "electing leaders");
    partitions = *std::move(named);
  }
  const auto done =
      admin->elect_leaders(told.unclean ? client::election::unclean : client::election::preferred, partitions).get();
  if (!done) return report(in, done.error(), "electing leaders");
  int code = exit_ok;
  std::vector<std::string> elected;
  for (const auto& [partition, outcome] : *done) {
    std::string name = fmt::format("{}-{}", partition.topic, partition.partition.value());
    if (outcome) {
      elected.push_back(std::move(name));
    } else if (outcome.error().code != errc::election_not_needed) {
      code = report(explain_failed_election(outcome.error()), name);
    }
  }
  if (told.unclean) {
    for (const std::string& name : elected) {
      print_warnings({fmt::format("{}: Records that its new leader lacks are lost, also acknowledged ones.", name)});
    }
  }
  if (in.output == output_form::json) {
    print_json({{"ok", code == exit_ok}, {"elected", elected}});
    return code;
  }
  for (const std::string& name : elected) fmt::print("elected a leader for {}\n", printable(name));
  if (elected.empty() && code == exit_ok) fmt::print("no partition needs an election\n");
  return code;
}

}  // namespace moldau::cli
