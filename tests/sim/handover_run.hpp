#pragma once

#include "tests/sim/scenario.hpp"

namespace moldau::scenarios {

/// Producers write with acks=1, while an operator elects, reassigns, cancels and stops, and followers' disks are slow.
/// No node fails, so no acknowledged record may be lost.
[[nodiscard]] run_result run_handovers(const scenario& what, testing::sim::simulator& world);

}  // namespace moldau::scenarios
