#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "admin/cli/context.hpp"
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

}  // namespace moldau::cli
