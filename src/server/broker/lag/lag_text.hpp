#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "server/broker/lag/lag_meter.hpp"

/// The series of groups and topics in Prometheus' text format. Those that begin with `kafka_` are kafka_exporter's.
/// Each series comes from one broker only, so sums over a cluster are right.
namespace moldau::broker {

struct node_sample;

[[nodiscard]] std::string group_series(std::span<const group_lag> groups, std::int64_t now_ms, bool shows_partitions);
/// A partition's series come from its leader; without one, from the running broker with the lowest id.
[[nodiscard]] std::string topic_series(const node_sample& sample);

}  // namespace moldau::broker
