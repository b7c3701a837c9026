#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "admin/operations/cluster_throttles.hpp"
#include "admin/operations/move_progress.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/core/result.hpp"
#include "server/balance/plan.hpp"

namespace moldau::operations {

/// The clock and the output of the program that moves replicas.
struct move_host {
  std::function<std::int64_t()> steady_ms;
  std::function<void(std::int64_t)> sleep_until_ms;
  std::function<bool()> is_interrupted;
  /// Takes a sentence about an obstacle, which may quote a broker.
  std::function<void(const std::string&)> note;
  /// Takes a line about the progress every few seconds.
  std::function<void(const std::string&)> show_progress;
};

/// Carries moves out in waves, with Kafka's admin requests alone.
///
/// It waits out brokers and controllers that are down. Errors of all calls: `errc::cancelled` after an interruption;
/// the wave in progress then goes on, throttled.
class cluster_mover {
 public:
  struct options {
    /// Bytes per second and broker; 0: unthrottled. Nothing: the rates of an interrupted run, or else the default.
    std::optional<std::int64_t> throttle;
    std::int64_t default_throttle = std::int64_t{100} << 20U;
    std::size_t wave_moves = 50;
    /// How long a broker's metadata may lag behind the controller's.
    std::int64_t metadata_lag_ms = 15'000;
  };

  cluster_mover(client::admin& admin, move_host host, options chosen);

  /// Reads the throttles, and changes nothing. Call it first.
  [[nodiscard]] result<void> prepare(bool is_resuming);
  /// Waits for `ongoing`, then makes the `planned` moves. One that concerns an ongoing move replaces its target.
  [[nodiscard]] result<void> run(std::vector<balance::move> ongoing, const std::vector<balance::move>& planned);
  /// Lets the preferred replicas lead these partitions; without a list, all.
  [[nodiscard]] result<void> elect_leaders(const std::optional<std::vector<topic_partition>>& partitions);
  /// Leaves them alone while any reassignment is in progress.
  [[nodiscard]] result<void> remove_throttles();
  /// Repeats `call` while it fails for a temporary reason.
  [[nodiscard]] result<void> retry(const std::function<result<void>()>& call);
  [[nodiscard]] result<void> pause(std::int64_t time_ms) const;

 private:
  using moves = std::span<const balance::move>;

  [[nodiscard]] result<void> throttle(moves wave);
  [[nodiscard]] result<void> start(moves wave);
  [[nodiscard]] result<void> await(moves wave, moves waiting, move_progress& progress);
  /// Errors: `invalid_replica_assignment` if a partition has ended elsewhere.
  [[nodiscard]] result<void> verify(moves wave);
  /// Reports each text once in a row.
  void note(std::string text);

  client::admin& admin_;
  move_host host_;
  options options_;
  move_throttles throttles_;
  std::string last_note_;
  std::int64_t next_line_ms_ = 0;
};

}  // namespace moldau::operations
