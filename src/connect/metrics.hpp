#pragma once

#include <string>
#include <string_view>

#include "connect/herder.hpp"

/// A worker's series in Prometheus' text format.
namespace moldau::connect {

struct metrics_source {
  const herder& work;
  const status_store& statuses;
  const config_store& configs;
  plugins& known;
  bool is_rebalancing = false;
};

/// The series `moldau_connect_*`.
[[nodiscard]] std::string metrics_text(const metrics_source& from);
/// The series `kafka_connect_*`, as Strimzi's rules for the JMX exporter name those of Kafka Connect. As there, a
/// worker reports only the connectors and tasks that are assigned to it.
[[nodiscard]] std::string kafka_metrics_text(const metrics_source& from);

/// Escapes the value of a label.
[[nodiscard]] std::string metric_label(std::string_view text);

}  // namespace moldau::connect
