#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "admin/cli/cluster/cluster_commands.hpp"
#include "admin/cli/cluster/cluster_state.hpp"
#include "admin/cli/cluster/stop_check.hpp"
#include "admin/cli/io/io_clock.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/operations/quorum.hpp"
#include "admin/operations/risks.hpp"

namespace moldau::cli {
namespace {

/// Nodes fetch the metadata log twice a second.
constexpr std::int64_t next_fetch_timeout_ns = 3'000'000'000;
constexpr std::int64_t next_fetch_poll_ns = 100'000'000;
/// The leader holds a fetch for up to half a second, and may record it again when it responds.
constexpr std::int64_t held_fetch_ms = 750;
constexpr std::int64_t stop_check_pause_ns = 1'000'000'000;

std::set<broker_id> fetched_after(const client::described_quorum& quorum, std::int64_t since_ms) {
  std::set<broker_id> out{quorum.leader};
  for (const auto* replicas : {&quorum.voters, &quorum.observers}) {
    for (const client::quorum_replica& one : *replicas) {
      // Kafka before 3.3 tells no times.
      if (since_ms < 0 || one.last_fetch_ms > since_ms + held_fetch_ms) out.insert(one.id);
    }
  }
  return out;
}

/// A node that has just died still looks alive. So a node counts only once it has fetched after this call began.
result<void> read_running_nodes(const context& in, client::admin& admin, broker_id node, stop_facts& out) {
  MOLDAU_TRY_ASSIGN(const auto cluster, admin.describe_cluster().get());
  auto quorum = probe_quorum(in);
  if (!quorum && operations::is_leaderless(quorum.error()))
    return fail(errc::not_leader_or_follower, "the metadata quorum has no leader");
  MOLDAU_TRY(quorum);
  const auto has_node = [&](const auto& list) {
    return std::ranges::any_of(list, [&](const auto& one) { return one.id == node; });
  };
  if (!has_node(cluster.nodes) && !has_node(quorum->voters) && !has_node(quorum->observers))
    return fail(errc::invalid_argument,
                fmt::format("the cluster has no node {}: see 'moldau cluster describe'", node.value()));
  for (const client::cluster_node& one : cluster.nodes) {
    if (!one.is_fenced) out.running_brokers.insert(one.id);
  }
  std::set<broker_id> expected = out.running_brokers;
  std::int64_t since_ms = -1;
  for (const client::quorum_replica& voter : quorum->voters) {
    since_ms = std::max(since_ms, voter.last_fetch_ms);
    if (operations::is_running(*quorum, voter)) expected.insert(voter.id);
  }
  expected.erase(node);
  const std::int64_t deadline_ns = io::steady_ns() + next_fetch_timeout_ns;
  while (!std::ranges::includes(fetched_after(*quorum, since_ms), expected) && io::steady_ns() < deadline_ns) {
    io::sleep_until_ns(io::steady_ns() + next_fetch_poll_ns);
    MOLDAU_TRY_ASSIGN(*quorum, admin.describe_quorum().get());
  }
  const std::set<broker_id> running = fetched_after(*quorum, since_ms);
  std::erase_if(out.running_brokers, [&](broker_id id) { return id != node && !running.contains(id); });
  for (const client::quorum_replica& voter : quorum->voters) {
    out.voters.insert(voter.id);
    if (running.contains(voter.id) && operations::can_vote(*quorum, voter)) out.working_voters.insert(voter.id);
  }
  return {};
}

/// A listing silently omits the topics that the user may not describe, but the node's directories name them.
result<std::vector<std::string>> list_topics_to_check(client::admin& admin, broker_id node, bool is_running_broker) {
  MOLDAU_TRY_ASSIGN(const auto listed, admin.list_topics().get());
  std::set<std::string> names;
  for (const client::listed_topic& topic : listed) names.insert(topic.name);
  if (is_running_broker) {
    // A node that hangs must be stoppable, so its response is optional.
    const auto found = admin.describe_log_dirs({node}).within(std::chrono::seconds(3)).get();
    if (found && found->at(node)) {
      for (const client::described_log_dir& directory : *found->at(node)) {
        for (const client::log_dir_replica& replica : directory.replicas) names.insert(replica.partition.topic);
      }
    }
  }
  return std::vector(names.begin(), names.end());
}

result<stop_facts> read_stop_facts(const context& in, client::admin& admin, broker_id node) {
  stop_facts out;
  MOLDAU_TRY(read_running_nodes(in, admin, node, out));
  MOLDAU_TRY_ASSIGN(const auto names, list_topics_to_check(admin, node, out.running_brokers.contains(node)));
  if (names.empty()) return out;
  const auto min_in_sync = operations::read_min_in_sync(admin, names);
  MOLDAU_TRY_ASSIGN(const auto moving, admin.list_reassignments().get());
  MOLDAU_TRY_ASSIGN(const auto described, admin.describe_topics(names).get());
  for (const auto& [name, topic] : described) {
    if (!topic && topic.error().code == errc::unknown_topic_or_partition) continue;
    MOLDAU_TRY(topic);
    for (const client::described_partition& partition : topic->partitions) {
      if (std::ranges::count(partition.replicas, node) == 0) continue;
      MOLDAU_TRY(min_in_sync.at(name));
      const auto move = moving.find({name, partition.id});
      out.partitions.push_back(
          {name, partition, *min_in_sync.at(name), move == moving.end() ? 0 : move->second.adding.size()});
    }
  }
  return out;
}

bool outlasts_waiting(errc code) {
  return code == errc::invalid_argument || code == errc::unsupported_version ||
         code == errc::sasl_authentication_failed || code == errc::cluster_authorization_failed ||
         code == errc::topic_authorization_failed;
}

int print_stop_verdict(const context& in, broker_id node, const stop_verdict& verdict) {
  const bool may_stop = verdict.obstacles.empty();
  if (in.output == output_form::json) {
    print_json({{"node", node.value()},
                {"may_stop", may_stop},
                {"obstacles", verdict.obstacles},
                {"warnings", verdict.warnings}});
  } else {
    fmt::print("node {} {}\n", node.value(), may_stop ? "may stop" : "must not stop");
    for (const std::string& text : verdict.obstacles) fmt::print("- {}\n", printable(text));
    for (const std::string& text : verdict.warnings) fmt::print("warning: {}\n", printable(text));
  }
  return may_stop ? exit_ok : exit_failed;
}

}  // namespace

int cluster_may_stop(const context& in, const cluster_arguments& told) {
  const broker_id node(told.node);
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const std::int64_t deadline_ns = io::steady_ns() + told.wait_s * 1'000'000'000;
  std::string noted;
  while (true) {
    const auto facts = read_stop_facts(in, *admin, node);
    const bool is_over = io::steady_ns() >= deadline_ns;
    if (!facts && facts.error().code != errc::not_leader_or_follower &&
        (is_over || outlasts_waiting(facts.error().code)))
      return report(in, facts.error(), "checking the cluster");
    const stop_verdict verdict = facts ? check_stop(node, *facts, {told.allowed_outages, told.is_strict})
                                       : stop_verdict{.obstacles = {facts.error().message}};
    if (verdict.obstacles.empty() || verdict.is_final || is_over) return print_stop_verdict(in, node, verdict);
    if (std::exchange(noted, verdict.obstacles.front()) != verdict.obstacles.front())
      io::note("waiting: " + printable(noted));
    io::sleep_until_ns(std::min(io::steady_ns() + stop_check_pause_ns, deadline_ns));
  }
}

}  // namespace moldau::cli
