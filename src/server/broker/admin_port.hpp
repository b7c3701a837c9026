#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "core/base/metrics.hpp"
#include "core/config/broker_config.hpp"
#include "core/http/server.hpp"
#include "core/rt/transport.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/result.hpp"

namespace moldau::broker {

class control_plane;
class lag_meter;
class lifecycle;

/// How far a node has come, numbered as Kafka's BrokerState.
enum class node_state : std::int8_t { starting = 1, recovering = 2, serving = 3, stopping = 7, failed = 127 };

[[nodiscard]] node_state state_of(const lifecycle& life);

/// `/metrics` keeps the released series. `/metrics/jmx` differs from it where dashboards that were written for
/// Apache Kafka's JMX exporter would show a wrong number (docs/guide/metrics.md).
enum class metrics_layout : std::uint8_t { standard, jmx };

/// The processor time that the process had used at some moment.
struct processor_reading {
  double uptime_seconds = 0;
  double cpu_seconds = 0;
};

/// A node's metrics, `/healthz` and `/readyz` (`moldau.admin.host`, `moldau.admin.port`). Lives on core 0.
class admin_port {
 public:
  /// `registry` holds what the cores count; both outlive it.
  admin_port(control_plane& owner, const base::metrics& registry);
  ~admin_port();

  /// Opens the port, unless it is -1. A port that is in use stops the start only if somebody has chosen it: the default
  /// one gives way to another broker on this machine, with a warning.
  [[nodiscard]] result<void> start(const config::broker_config& config);
  [[nodiscard]] rt::task<void> stop();
  /// Nothing if it isn't served.
  [[nodiscard]] std::optional<rt::endpoint> local() const;

  /// From now on `control_plane::metadata` may be read, though the node may still wait for a majority.
  void note_quorum_started() { is_quorum_started_ = true; }

 private:
  rt::task<http::response> scrape(metrics_layout layout);
  rt::task<http::response> healthz() const;
  rt::task<http::response> readyz() const;

  control_plane& node_;
  const base::metrics& registry_;
  const rt::time_point started_;
  const std::int64_t started_wall_ms_;
  bool is_quorum_started_ = false;
  processor_reading older_reading_;
  processor_reading newer_reading_;
  std::unique_ptr<lag_meter> lag_;
  std::unique_ptr<http::server> server_;
};

}  // namespace moldau::broker
