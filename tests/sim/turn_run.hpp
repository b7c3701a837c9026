#pragma once

#include "tests/sim/scenario.hpp"

namespace moldau::scenarios {

/// The scenario `share_turns`; `wait_ledger` has its checks.
[[nodiscard]] run_result run_share_turns(const scenario& what, testing::sim::simulator& world);

}  // namespace moldau::scenarios
