#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/share_clients.hpp"
#include "tests/sim/wait_ledger.hpp"

namespace moldau::scenarios {

/// How a worker of the scenario `share_turns` polls and acknowledges.
struct worker_rhythm {
  enum class acknowledging : std::uint8_t { with_next_poll, by_commit, at_random };

  /// Otherwise it speaks the protocol by hand, and like Java's client it puts acknowledgements into its fetches.
  bool uses_library = false;
  bool has_record_limit = false;
  std::int32_t poll_records_max = 1;
  std::int32_t fetch_min_bytes = 1;
  std::chrono::milliseconds fetch_wait{0};
  std::chrono::milliseconds poll_timeout{0};
  /// Between a poll with jobs and their acknowledgement.
  std::chrono::milliseconds work_time_min{0};
  std::chrono::milliseconds work_time_max{0};
  /// Between the acknowledgement and the next poll.
  std::chrono::milliseconds pause{0};
  acknowledging style = acknowledging::with_next_poll;
  /// A job is released once at most.
  double release_chance = 0;

  [[nodiscard]] static worker_rhythm draw(testing::sim::random_source& random);
  /// The longest time from one fetch to the next, if the brokers respond when they should.
  [[nodiscard]] rt::duration cycle_max() const;
};

/// Works on `queues`, which are topics of one partition, until its host is killed. The arguments must outlive it.
[[nodiscard]] rt::task<void> run_turn_worker(share_context& context, wait_ledger& waits,
                                             const std::vector<std::string>& queues, std::size_t number,
                                             worker_rhythm rhythm);

}  // namespace moldau::scenarios
