#pragma once

#include <fmt/format.h>

#include <initializer_list>
#include <optional>
#include <string>

#include "server/coord/tests/consumer_driver.hpp"
#include "server/coord/tests/streams_thread.hpp"

namespace moldau::coord::testing {

/// "0_1 1_0 (1_1)": standbys are in parentheses.
inline std::string tasks_text(const task_set& tasks) {
  std::string out;
  for (const streams_task& task : tasks) {
    const std::string name = fmt::format("{}_{}", task.subtopology, task.partition.value());
    out += (out.empty() ? "" : " ") + (task.role == task_role::active ? name : "(" + name + ")");
  }
  return out;
}

/// A coordinator whose cluster has the topics of `counting_topology`. Assignments aren't delayed.
class streams_driver : public consumer_driver {
 public:
  explicit streams_driver(std::int32_t partitions = 2) {
    streams.assignment_interval.default_ms = 0;
    streams.initial_delay.default_ms = 0;
    (*this)->set_streams_settings(streams);
    resize_topics(partitions);
  }

  void resize_topics(std::int32_t partitions) {
    for (const char* name : {"t", "g-repartition", "g-changelog"}) set_topic(name, partitions);
  }
  void set_standbys(std::int32_t count) {
    streams.standbys.default_ms = count;
    (*this)->set_streams_settings(streams);
  }
  [[nodiscard]] const streams_state& state() { return (*this)->find_streams("g")->state(); }

  streams_heartbeat_result send(const streams_heartbeat_request& request) {
    std::optional<streams_heartbeat_result> out;
    (*this)->streams_heartbeat(request, {0, "client", "/10.0.0.1"}, now(),
                               [&out](streams_heartbeat_result value) { out = std::move(value); });
    settle();
    return out.value();
  }
  streams_heartbeat_result step(streams_thread& thread) {
    streams_heartbeat_result out = send(thread.request());
    thread.take(out.error, out.member_epoch, out.tasks);
    if (out.error == errc::none) thread.endpoints_epoch = out.endpoints_epoch;
    return out;
  }
  void converge(std::initializer_list<streams_thread*> threads) {
    for (int round = 0; round < 6; ++round) {
      for (streams_thread* thread : threads) step(*thread);
    }
  }
  streams_heartbeat_result leave(const streams_thread& thread, bool asks_for_shutdown = false) {
    return send(
        {.group_id = "g", .member_id = thread.id, .member_epoch = -1, .shutdown_application = asks_for_shutdown});
  }
};

}  // namespace moldau::coord::testing
