#include "cli/cluster/cluster_state.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

namespace moldau::cli {
namespace {

constexpr std::int64_t quorum_probe_timeout_ms = 4'000;
/// Replicas fetch twice a second.
constexpr std::int64_t replica_silence_max_ms = 3'000;

/// The times are of the leader's clock, and its own entry has the present.
bool is_recent(const client::described_quorum& quorum, std::int64_t at_ms) {
  std::int64_t now_ms = -1;
  for (const client::quorum_replica& voter : quorum.voters) now_ms = std::max(now_ms, voter.last_fetch_ms);
  // Kafka before 3.3 tells no times.
  return now_ms < 0 || (at_ms >= 0 && now_ms - at_ms <= replica_silence_max_ms);
}

/// Whether the node has fetched with another directory since. Its last fetch as a voter may still be recent.
bool is_replaced(const client::described_quorum& quorum, const client::quorum_replica& voter) {
  return std::ranges::any_of(quorum.observers, [&](const client::quorum_replica& observer) {
    return observer.id == voter.id && observer.last_fetch_ms > voter.last_fetch_ms &&
           is_recent(quorum, observer.last_fetch_ms);
  });
}

}  // namespace

result<client::admin> connect_to_cluster(const context& in) {
  MOLDAU_TRY_ASSIGN(auto options, in.client_options());
  return client::admin::make(std::move(options));
}

result<std::vector<broker_id>> choose_brokers(client::admin& admin, const std::vector<std::int32_t>& named) {
  MOLDAU_TRY_ASSIGN(const auto cluster, admin.describe_cluster().get());
  std::vector<broker_id> out;
  for (const client::cluster_node& node : cluster.nodes) {
    if (!node.is_fenced && (named.empty() || std::ranges::count(named, node.id.value()) > 0)) out.push_back(node.id);
  }
  for (const std::int32_t id : named) {
    if (std::ranges::count(out, broker_id(id)) > 0) continue;
    return fail(errc::invalid_argument,
                fmt::format("node {} isn't a running broker: see 'moldau cluster describe'", id));
  }
  std::ranges::sort(out);
  return out;
}

result<client::described_quorum> probe_quorum(const context& in) {
  MOLDAU_TRY_ASSIGN(auto options, in.client_options());
  options.api_timeout_ms = std::min(options.api_timeout_ms, quorum_probe_timeout_ms);
  options.request_timeout_ms = std::min(options.request_timeout_ms, options.api_timeout_ms);
  MOLDAU_TRY_ASSIGN(auto admin, client::admin::make(std::move(options)));
  return admin.describe_quorum().get();
}

bool is_leaderless(const error& why) {
  // Kafka's brokers keep the request until a leader appears.
  return why.code == errc::not_leader_or_follower || why.code == errc::request_timed_out ||
         why.code == errc::timed_out || why.code == errc::network_exception;
}

bool is_running(const client::described_quorum& quorum, const client::quorum_replica& replica) {
  return is_recent(quorum, replica.last_fetch_ms);
}

bool can_vote(const client::described_quorum& quorum, const client::quorum_replica& voter) {
  return is_recent(quorum, voter.last_caught_up_ms) && !is_replaced(quorum, voter);
}

std::vector<broker_id> running_voters(const client::described_quorum& quorum) {
  std::vector<broker_id> out;
  for (const client::quorum_replica& voter : quorum.voters) {
    if (is_running(quorum, voter)) out.push_back(voter.id);
  }
  return out;
}

std::vector<std::string> quorum_problems(const client::described_quorum& quorum) {
  std::vector<std::string> out;
  for (const client::quorum_replica& voter : quorum.voters) {
    if (is_replaced(quorum, voter)) {
      out.push_back(
          fmt::format("node {0} runs with a new directory and has no vote; if it doesn't regain "
                      "it: moldau cluster remove-voter {0}, then moldau cluster add-voter {0}",
                      voter.id.value()));
    } else if (!is_running(quorum, voter)) {
      out.push_back(fmt::format("voter {} is down or cut off from the leader", voter.id.value()));
    } else if (!is_recent(quorum, voter.last_caught_up_ms)) {
      out.push_back(fmt::format("voter {} is still catching up with the metadata log", voter.id.value()));
    }
  }
  return out;
}

std::int64_t spare_voters(const client::described_quorum& quorum) {
  const auto running = std::ranges::count_if(quorum.voters, [&](const auto& voter) { return can_vote(quorum, voter); });
  return std::max<std::int64_t>(running - (std::ssize(quorum.voters) / 2 + 1), 0);
}

}  // namespace moldau::cli
