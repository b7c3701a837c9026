#include "admin/operations/quorum.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace moldau::operations {
namespace {

/// Replicas fetch twice a second.
constexpr std::int64_t replica_silence_max_ms = 3'000;
/// A voter confirms records only after its sync, which takes seconds on an overloaded disk.
constexpr std::int64_t voter_lag_max_ms = 10'000;

/// The times are of the leader's clock, and its own entry has the present.
bool is_recent(const client::described_quorum& quorum, std::int64_t at_ms,
               std::int64_t age_max_ms = replica_silence_max_ms) {
  std::int64_t now_ms = -1;
  for (const client::quorum_replica& voter : quorum.voters) now_ms = std::max(now_ms, voter.last_fetch_ms);
  // Kafka before 3.3 tells no times.
  return now_ms < 0 || (at_ms >= 0 && now_ms - at_ms <= age_max_ms);
}

bool is_caught_up(const client::described_quorum& quorum, const client::quorum_replica& voter) {
  return is_recent(quorum, voter.last_fetch_ms) && is_recent(quorum, voter.last_caught_up_ms, voter_lag_max_ms);
}

/// Whether the node has fetched with another directory since. Its last fetch as a voter may still be recent.
bool is_replaced(const client::described_quorum& quorum, const client::quorum_replica& voter) {
  return std::ranges::any_of(quorum.observers, [&](const client::quorum_replica& observer) {
    return observer.id == voter.id && observer.last_fetch_ms > voter.last_fetch_ms &&
           is_recent(quorum, observer.last_fetch_ms);
  });
}

}  // namespace

bool is_leaderless(const error& why) {
  // Kafka's brokers keep the request until a leader appears.
  return why.code == errc::not_leader_or_follower || why.code == errc::request_timed_out ||
         why.code == errc::timed_out || why.code == errc::network_exception;
}

bool is_running(const client::described_quorum& quorum, const client::quorum_replica& replica) {
  return is_recent(quorum, replica.last_fetch_ms);
}

bool can_vote(const client::described_quorum& quorum, const client::quorum_replica& voter) {
  return is_caught_up(quorum, voter) && !is_replaced(quorum, voter);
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
    } else if (!is_caught_up(quorum, voter)) {
      out.push_back(fmt::format("voter {} is still catching up with the metadata log", voter.id.value()));
    }
  }
  return out;
}

std::int64_t spare_voters(const client::described_quorum& quorum) {
  const auto running = std::ranges::count_if(quorum.voters, [&](const auto& voter) { return can_vote(quorum, voter); });
  return std::max<std::int64_t>(running - (std::ssize(quorum.voters) / 2 + 1), 0);
}

}  // namespace moldau::operations
