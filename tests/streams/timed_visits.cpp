#include <chrono>
#include <cstdlib>
#include <string>

#include "tests/streams/until_terminated.hpp"

/// Counts the visits of topic `visits`, by their keys: each minute's into `per-minute`, each session's into `sessions`,
/// until SIGTERM:
///
///     streams_timed_visits BOOTSTRAP APPLICATION_ID STATE_DIR COMMIT_INTERVAL_MS THREADS
int main(int argc, char** argv) {
  namespace ms = moldau::streams;
  using namespace std::chrono_literals;
  if (argc != 6) return 2;
  ms::builder flow;
  const auto visits = flow.stream<std::string, std::string>("visits").group_by_key();
  visits.windowed(ms::tumbling(1min).grace(0s)).count({.name = "per-minute"}).to_stream().to("per-minute");
  visits.windowed(ms::sessions(5min).grace(0s)).count({.name = "sessions"}).to_stream().to("sessions");
  return run_until_terminated(flow, {.application_id = argv[2],
                                     .bootstrap_servers = {argv[1]},
                                     .threads = static_cast<std::size_t>(std::atoi(argv[5])),
                                     .state_dir = argv[3],
                                     .commit_interval_ms = std::atoi(argv[4])});
}
