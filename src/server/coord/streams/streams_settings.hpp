#pragma once

#include <cstdint>
#include <string_view>

#include "server/coord/consumer_settings.hpp"

namespace moldau::coord {

/// The broker's `group.streams.*` settings.
struct streams_settings {
  group_duration session_timeout{"streams.session.timeout.ms", 45'000, 45'000, 60'000};
  group_duration heartbeat_interval{"streams.heartbeat.interval.ms", 5'000, 5'000, 15'000};
  group_duration assignment_interval{"streams.assignment.interval.ms", 1'000, 0, 15'000};
  group_duration initial_delay{"streams.initial.rebalance.delay.ms", 3'000, 0, INT32_MAX};
  /// A count, which a group sets within bounds as it does the times.
  group_duration standbys{"streams.num.standby.replicas", 0, 0, 2};
  std::int32_t max_size = INT32_MAX;

  [[nodiscard]] static streams_settings of(const config::broker_config& broker);
};

/// Why the broker doesn't serve streams groups; empty if it does.
[[nodiscard]] std::string_view why_streams_groups_are_off(const metadata::image& image,
                                                          const config::broker_config& broker);

}  // namespace moldau::coord
