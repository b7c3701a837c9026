#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "moldau/client/admin.hpp"

/// Judges the metadata quorum from its leader's description.
namespace moldau::operations {

/// Whether that error of `describe_quorum` means that the quorum has no leader.
[[nodiscard]] bool is_leaderless(const error& why);

/// Whether the leader has had a fetch from that replica in the last few seconds.
[[nodiscard]] bool is_running(const client::described_quorum& quorum, const client::quorum_replica& replica);
/// Whether the voter has caught up, with the directory that has the vote.
[[nodiscard]] bool can_vote(const client::described_quorum& quorum, const client::quorum_replica& voter);
[[nodiscard]] std::vector<broker_id> running_voters(const client::described_quorum& quorum);
/// A sentence for each voter that can't vote at present.
[[nodiscard]] std::vector<std::string> quorum_problems(const client::described_quorum& quorum);
/// How many more voters may fail.
[[nodiscard]] std::int64_t spare_voters(const client::described_quorum& quorum);

}  // namespace moldau::operations
