#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "testing/sim/options.hpp"
#include "testing/sim/simulator.hpp"
#include "tests/sim/load.hpp"
#include "tests/sim/nemesis.hpp"
#include "tests/sim/verdict.hpp"

namespace moldau::scenarios {

struct run_result;

/// A whole broker with clients in the simulator, some faults, and the checkers' word at the end.
struct scenario {
  std::string_view name;
  std::string_view about;
  /// What may come; with `some_of_them` each seed draws its own few.
  std::vector<fault> faults;
  bool some_of_them = false;
  std::size_t strikes = 6;
  /// The simulator's own settings for a seed.
  testing::sim::options (*settings)(std::uint64_t seed) = testing::sim::rough;
  std::unique_ptr<load> (*clients)(cluster& of) = record_load;
  /// Runs a scenario that brings its own cluster, clients and faults.
  run_result (*own_run)(const scenario& what, testing::sim::simulator& world) = nullptr;
  /// Lines that are added to the broker's properties.
  std::string_view properties;
  /// `log.flush.ack`: nothing is acknowledged, nor shown to consumers, before it is on the disk.
  bool synced = true;
  /// With several, the faults are brought by `run_replicated`, and `clients` doesn't count.
  std::size_t brokers = 1;
  /// Some strikes replace a broker's disk by an empty one, when the others have everything. Writebacks and reads
  /// fail too.
  bool new_disks = false;
  /// Operators are at work: topics come and go, all nodes crash at once, disks are wiped, formatted or damaged, and
  /// brokers are unregistered. Each seed draws the cluster's shape and `kraft.version`; `brokers` only has to be
  /// above 1.
  bool operations = false;
  /// With `operations`: partitions move all the time, and with some seeds the controller balances by itself too.
  bool moves = false;
  /// With `moves`: brokers have three log directories, logs move between them all the time, and disks die.
  bool several_disks = false;
  /// For `run_transactions`: its topics are tiered, on four brokers, with the faults of `tiering_checks`.
  bool tiering = false;
  /// The first seed runs twice, and both runs must be equal; otherwise only every tenth does.
  bool repeats_first = false;
};

[[nodiscard]] const std::vector<scenario>& all_scenarios();
/// Null if there is none of that name.
[[nodiscard]] const scenario* find_scenario(std::string_view name);

/// What a run came to.
struct run_result {
  verdict found;
  std::size_t acknowledged = 0;
  /// Equal for equal runs.
  std::uint64_t trace_hash = 0;
};

/// Runs the scenario in `world`, which is new and has the scenario's settings.
[[nodiscard]] run_result run(const scenario& what, testing::sim::simulator& world);

}  // namespace moldau::scenarios
