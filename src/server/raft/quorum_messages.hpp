#pragma once

#include <cstdint>
#include <vector>

#include "moldau/core/errc.hpp"
#include "moldau/core/ids.hpp"
#include "server/raft/voters.hpp"

namespace moldau::raft {

/// Where the metadata log ends, snapshot included.
struct log_end {
  offset end{0};
  leader_epoch epoch{0};

  /// Whether this log is at least as up to date as `other` (Raft 5.4.1).
  [[nodiscard]] bool reaches(const log_end& other) const {
    return epoch != other.epoch ? epoch > other.epoch : end >= other.end;
  }
  friend bool operator==(const log_end&, const log_end&) = default;
};

/// What one voter asks of another: Vote, BeginQuorumEpoch or EndQuorumEpoch (KIP-595, KIP-996).
struct peer_request {
  enum class kind : std::uint8_t { pre_vote, vote, begin_epoch, end_epoch };
  kind what = kind::vote;
  /// Who is asked; its id is `no_broker` in requests of versions that don't name it.
  replica_key to;
  /// The candidate, or the leader.
  replica_key from;
  leader_epoch epoch{0};
  /// Of a vote: the candidate's log.
  log_end end;
  /// Of the other two: the leader's controller listeners.
  std::vector<endpoint> endpoints;
  /// Of an epoch's end: the voters that should lead next, the best first.
  std::vector<replica_key> candidates;
  /// Of a vote: the voter's process that registered last in the candidate's log; zero if there is none.
  uuid voter_incarnation{};
};

/// What came of it.
struct peer_answer {
  errc error = errc::none;
  /// Whom the one who answers takes for the leader of its epoch.
  broker_id leader = no_broker;
  leader_epoch epoch{0};
  bool granted = false;
};

/// What a follower or observer asks of the leader (Fetch), apart from sizes and times.
struct log_request {
  replica_key from;
  leader_epoch epoch{0};
  /// The end of the asker's log, which it has synced.
  log_end end;
};

/// What the answer to that says, apart from the records.
struct log_answer {
  errc error = errc::none;
  broker_id leader = no_broker;
  leader_epoch epoch{0};
  /// Where the leader takes requests, if the answer tells.
  std::vector<endpoint> endpoints;
  /// `no_offset` while the leader knows none.
  offset high_watermark = no_offset;
};

}  // namespace moldau::raft
