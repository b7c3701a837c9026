#include "server/coord/streams/streams_settings.hpp"

#include <algorithm>

#include "core/config/broker_config.hpp"
#include "server/metadata/image.hpp"

namespace moldau::coord {

streams_settings streams_settings::of(const config::broker_config& broker) {
  streams_settings out;
  // The broker's own value counts even if it is outside its bounds, as for share groups.
  const auto read = [&](group_duration& into, std::string_view property, std::int32_t min, std::int32_t max) {
    const std::int32_t value = broker.int32(property);
    into = {into.property, value, std::min(value, min), std::max(value, max)};
  };
  read(out.session_timeout, "group.streams.session.timeout.ms", broker.int32("group.streams.min.session.timeout.ms"),
       broker.int32("group.streams.max.session.timeout.ms"));
  read(out.heartbeat_interval, "group.streams.heartbeat.interval.ms",
       broker.int32("group.streams.min.heartbeat.interval.ms"),
       broker.int32("group.streams.max.heartbeat.interval.ms"));
  read(out.assignment_interval, "group.streams.assignment.interval.ms",
       broker.int32("group.streams.min.assignment.interval.ms"),
       broker.int32("group.streams.max.assignment.interval.ms"));
  read(out.initial_delay, "group.streams.initial.rebalance.delay.ms", 0, INT32_MAX);
  read(out.standbys, "group.streams.num.standby.replicas", 0, broker.int32("group.streams.max.standby.replicas"));
  out.max_size = broker.int32("group.streams.max.size");
  return out;
}

std::string_view why_streams_groups_are_off(const metadata::image& image, const config::broker_config& broker) {
  if (image.feature_level("streams.version") < 1) return "Streams groups are off: the feature streams.version is 0.";
  const auto& offered = broker.list("group.coordinator.rebalance.protocols");
  if (std::ranges::find(offered, "streams") == offered.end()) {
    return "Streams groups are off: group.coordinator.rebalance.protocols doesn't name them.";
  }
  if (broker.int32("group.streams.heartbeat.interval.ms") >= broker.int32("group.streams.session.timeout.ms")) {
    return "Streams groups are off: group.streams.heartbeat.interval.ms must be less than "
           "group.streams.session.timeout.ms.";
  }
  return {};
}

}  // namespace moldau::coord
