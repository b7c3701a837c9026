#pragma once

#include <optional>
#include <string>
#include <utility>

#include "core/wire/protocol/streams_group_heartbeat_request.hpp"
#include "server/coord/streams/streams_tasks.hpp"

namespace moldau::coord::testing {

using streams_heartbeat_request = wire::protocol::streams_group_heartbeat_request;

/// Subtopology "0" reads "t" and writes "g-repartition". Subtopology "1" reads that, and has a store.
inline streams_heartbeat_request::topology_data counting_topology() {
  streams_heartbeat_request::topology_data out;
  out.subtopologies.push_back(
      {.subtopology_id = "0", .source_topics = {"t"}, .repartition_sink_topics = {"g-repartition"}});
  auto& counting = out.subtopologies.emplace_back();
  counting.subtopology_id = "1";
  counting.repartition_source_topics.push_back({.name = "g-repartition"});
  counting.state_changelog_topics.push_back({.name = "g-changelog", .topic_configs = {{"cleanup.policy", "compact"}}});
  return out;
}

/// A member of the group "g" that sends what a thread of Java's Kafka Streams sends.
struct streams_thread {
  std::string id;
  std::string process;
  /// Of its endpoint; 0 for none.
  std::uint16_t port = 0;
  streams_heartbeat_request::topology_data topology = counting_topology();
  std::int32_t epoch = 0;
  std::int32_t endpoints_epoch = -1;
  task_set running = {};
  /// It lists its tasks after a change and after a failure.
  bool must_report = true;
  std::optional<std::string> instance = {};

  /// The request views this thread.
  [[nodiscard]] streams_heartbeat_request request() const {
    streams_heartbeat_request out{
        .group_id = "g", .member_id = id, .member_epoch = epoch, .endpoint_information_epoch = endpoints_epoch};
    if (instance) out.instance_id = *instance;
    if (epoch == 0) {
      out.rebalance_timeout_ms = 20'000;
      out.topology = topology;
      out.process_id = process;
      if (port != 0) out.user_endpoint = streams_heartbeat_request::endpoint{"host", port};
    }
    if (epoch == 0 || must_report) put_tasks<streams_heartbeat_request::task_ids>(out, running);
    return out;
  }

  void take(errc error, std::int32_t new_epoch, std::optional<task_set> tasks) {
    must_report = error != errc::none || (tasks && *tasks != running);
    if (error == errc::fenced_member_epoch || error == errc::unknown_member_id) {
      epoch = 0;
      running.clear();
    }
    if (error != errc::none) return;
    epoch = new_epoch;
    if (tasks) running = *std::move(tasks);
  }
};

}  // namespace moldau::coord::testing
