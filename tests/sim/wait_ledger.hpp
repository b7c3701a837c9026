#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "moldau/core/ids.hpp"
#include "testing/sim/simulator.hpp"
#include "tests/sim/verdict.hpp"

namespace moldau::scenarios {

/// Checks how long the first job of each queue waits for its delivery. A job becomes the first after the deliveries of
/// those before it, so this bounds every job's wait.
class wait_ledger {
 public:
  struct bounds {
    /// The polls with other jobs that every worker may make meanwhile.
    std::size_t polls = 0;
    rt::duration time{};
  };

  wait_ledger(testing::sim::simulator& world, verdict& out, std::size_t workers, bounds limits)
      : world_(world), out_(out), workers_(workers), limits_(limits) {}

  /// The job's delivery may have been noted already.
  void note_produced(const std::string& queue, offset at);
  void note_released(const std::string& queue, offset at);
  void note_delivered(const std::string& queue, offset at);
  /// Call after the deliveries of a poll that had any.
  void note_poll(std::size_t worker);
  /// Fails the run if a job has waited beyond a bound.
  void check();

  [[nodiscard]] std::size_t waiting_in(const std::string& queue) const;
  [[nodiscard]] bool has_waiting_jobs() const;
  [[nodiscard]] std::size_t deliveries() const { return deliveries_; }
  [[nodiscard]] std::size_t polls() const { return polls_; }

 private:
  struct queue_state {
    std::set<offset> waiting;
    std::set<offset> delivered;
    /// Since the first job has been the first.
    rt::duration since{};
    std::vector<std::size_t> polls_by_worker;
  };

  void add_job(queue_state& to, offset at);
  void restart_wait(queue_state& of);

  testing::sim::simulator& world_;
  verdict& out_;
  std::size_t workers_;
  bounds limits_;
  std::map<std::string, queue_state> queues_;
  std::size_t deliveries_ = 0;
  std::size_t polls_ = 0;
};

}  // namespace moldau::scenarios
