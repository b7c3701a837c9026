#pragma once

#include "tests/sim/scenario.hpp"

namespace moldau::scenarios {

/// Producers offer three brokers three times what their disks can write, while another writes to a quiet topic. Four
/// consecutive seeds cover each value of `acks`, and `log.flush.ack=false`.
[[nodiscard]] run_result run_overload(const scenario& what, testing::sim::simulator& world);

}  // namespace moldau::scenarios
