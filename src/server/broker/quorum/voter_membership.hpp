#pragma once

#include <cstdint>
#include <functional>
#include <set>

#include "server/broker/quorum/cluster_identity.hpp"
#include "server/broker/quorum/quorum_part.hpp"
#include "server/broker/quorum/quorum_peers.hpp"

namespace moldau::broker {

/// Changes of the voters: as the leader, and as a controller that asks for its vote (KIP-853).
class voter_membership : private quorum_part {
 public:
  voter_membership(const quorum_part& shared, quorum_peers& peers, const cluster_identity& identity)
      : quorum_part(shared), peers_(peers), identity_(identity) {}

  /// Reads `metadata_marker::other_voters`, and returns whether it exists.
  [[nodiscard]] rt::task<result<bool>> load_voter_ids();
  /// Brings that marker up to date; it is durable before the records that name the voters. For controllers only.
  [[nodiscard]] rt::task<result<void>> store_voter_ids();
  [[nodiscard]] const std::set<broker_id>& stored_voter_ids() const { return voter_ids_; }
  /// Reads `metadata_marker::joining`, and writes it for a new controller that is to vote.
  [[nodiscard]] rt::task<result<void>> load_joining();

  /// As `metadata_log::add_voter` and `remove_voter`.
  [[nodiscard]] rt::task<result<void>> add_voter(raft::voter added, std::int64_t timeout_ms, bool await_commit);
  [[nodiscard]] rt::task<result<void>> remove_voter(raft::replica_key removed, std::int64_t timeout_ms);

  /// Asks for this node's vote whenever it wants one, until the replica ends. Calls `on_round` before each check.
  rt::task<void> run(std::function<void()> on_round);
  [[nodiscard]] bool wants_vote() const;
  /// Tells the leader of this epoch where this voter is, until it has taken note.
  [[nodiscard]] rt::task<void> present_self();

 private:
  [[nodiscard]] rt::task<result<void>> await_voters_committed(rt::time_point deadline);
  /// One step: has the leader remove the voter that this node replaces, or else add this one.
  [[nodiscard]] rt::task<result<void>> ask_for_vote();

  quorum_peers& peers_;
  const cluster_identity& identity_;
  bool is_joining_ = false;
  std::set<broker_id> voter_ids_;
};

}  // namespace moldau::broker
