#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/context.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/core/result.hpp"

/// Shared by the `moldau cluster` commands.
namespace moldau::cli {

[[nodiscard]] result<client::admin> connect_to_cluster(const context& in);
/// The named brokers, or else all that run. Errors: `invalid_argument` for one that doesn't run.
[[nodiscard]] result<std::vector<broker_id>> choose_brokers(client::admin& admin,
                                                            const std::vector<std::int32_t>& named);

/// Describes the quorum, but waits for a leader only as long as an election takes.
[[nodiscard]] result<client::described_quorum> probe_quorum(const context& in);
/// Whether that error of `probe_quorum` means that the quorum has no leader.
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

}  // namespace moldau::cli
