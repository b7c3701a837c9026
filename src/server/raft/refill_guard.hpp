#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "moldau/core/ids.hpp"
#include "server/raft/quorum_messages.hpp"
#include "server/raft/voters.hpp"

namespace moldau::raft {

/// Restricts the votes of a replica whose log began empty, was cut at damage, or is an old copy.
///
/// Such a replica may have acknowledged records on a disk that is gone, so comparing a candidate with its own log
/// proves nothing. Until it is refilled, it compares candidates (itself included) with the logs of all other voters,
/// which it learns from their vote requests. It therefore supports nobody while one of them is silent. A majority of
/// voters with intact logs elects without it.
///
/// A log that was cut may also have lost changes of the voters. The voters that count are therefore those that were
/// stored outside the log, if there are any.
///
/// It may have forgotten its epoch too. So it follows a leader only after enough voters have told theirs to expose a
/// leader that it once helped to replace.
///
/// The one exception is a new cluster without a cluster id: after a delay, a majority of empty voters founds it. They
/// choose a new id, so they can never overwrite the log of a voter that was silent.
class refill_guard {
 public:
  refill_guard() = default;
  /// `stored_voters`: as `stored_replica::voter_ids`.
  refill_guard(const replica_key& self, std::set<broker_id> stored_voters)
      : self_(self), stored_voters_(std::move(stored_voters)) {}

  /// `founding_ms`: when a majority of empty voters may found a cluster; never if there is none.
  void begin(std::optional<std::int64_t> founding_ms);
  void end() { is_active_ = false; }
  /// Other files of this node prove that a log which ends at `committed` was committed.
  void require(log_end committed) { required_ = committed; }
  [[nodiscard]] bool is_active() const { return is_active_; }
  /// Whether it has been active in this process.
  [[nodiscard]] bool has_begun() const { return has_begun_; }
  [[nodiscard]] bool was_voter(broker_id id) const { return stored_voters_.contains(id); }

  /// The log of `voter` ends at `end` or before.
  void report(broker_id voter, log_end end) { reports_.try_emplace(voter, end); }
  /// This replica's epoch is now at least that of `voter`.
  void note_epoch_of(broker_id voter) { epochs_known_.insert(voter); }
  /// This replica follows `leader`. If that one never reported an empty log, a cluster exists already.
  void follow(broker_id leader);
  /// A leader whose log agrees with this replica's has this high watermark.
  void expect(offset high_watermark) { target_ = target_.value_or(high_watermark); }

  /// The voters whose logs are still unknown.
  [[nodiscard]] std::vector<broker_id> unheard(const voter_set& voters) const;
  /// Whether a candidate with that log may have this replica's vote.
  [[nodiscard]] bool allows(log_end candidate, const voter_set& voters, std::int64_t now_ms) const;
  [[nodiscard]] bool may_follow(const voter_set& voters, std::int64_t now_ms) const;
  /// Whether a log that is synced below `synced` holds all that a leader had committed after this process began.
  [[nodiscard]] bool has_caught_up(offset synced) const { return target_ && synced >= *target_; }
  /// Whether a log that ends at `own`, and is synced below `synced`, holds all that the lost one may have committed.
  [[nodiscard]] bool is_refilled(log_end own, offset synced, const voter_set& voters) const;
  /// Whether all voters have reported, and none has the required log.
  [[nodiscard]] bool is_required_lost(log_end own, const voter_set& voters) const;

 private:
  /// The most advanced log of the other voters; nothing while one is unknown.
  [[nodiscard]] std::optional<log_end> best_log(const voter_set& voters) const;
  [[nodiscard]] bool may_found(const voter_set& voters, std::int64_t now_ms) const;

  bool is_active_ = false;
  bool has_begun_ = false;
  replica_key self_;
  std::set<broker_id> stored_voters_;
  std::optional<std::int64_t> founding_ms_;
  /// The first report of each voter. Ordinary Raft protects whatever is committed later.
  std::map<broker_id, log_end> reports_;
  std::set<broker_id> epochs_known_;
  std::optional<offset> target_;
  log_end required_;
};

}  // namespace moldau::raft
