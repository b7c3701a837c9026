#pragma once

#include "tests/sim/scenario.hpp"

namespace moldau::scenarios {

/// The scenario `shares`; `share_ledger` has its checks.
[[nodiscard]] run_result run_shares(const scenario& what, testing::sim::simulator& world);
/// The scenario `share_defaults`: the same clients and checks, with no setting for share groups.
[[nodiscard]] run_result run_share_defaults(const scenario& what, testing::sim::simulator& world);

}  // namespace moldau::scenarios
