#pragma once

#include <cstddef>

#include "tests/sim/broker_group.hpp"
#include "tests/sim/nemesis.hpp"

namespace moldau::scenarios {

/// A random time below `most`.
[[nodiscard]] rt::duration random_duration(testing::sim::simulator& world, rt::duration most);

/// Brings a fault of its process or its network to one of three brokers.
void strike_broker(testing::sim::simulator& world, broker_group& brokers, fault how, std::size_t victim, verdict& out);

}  // namespace moldau::scenarios
