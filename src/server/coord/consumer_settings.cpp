#include "server/coord/consumer_settings.hpp"

#include <algorithm>
#include <charconv>

#include "core/config/broker_config.hpp"
#include "core/config/consumer_group_check.hpp"
#include "core/config/group_assignors.hpp"
#include "core/config/text.hpp"
#include "server/metadata/image.hpp"

namespace moldau::coord {

std::int32_t group_duration::of(const metadata::image& image, std::string_view group) const {
  const metadata::config_map& own = image.config_of(metadata::config_resource_type::group, group);
  const auto found = own.find(property);
  if (found == own.end()) return default_ms;
  std::string_view text = config::trimmed(found->second);
  if (text.starts_with('+')) text.remove_prefix(1);
  // The controller has checked that it is a number.
  std::int32_t value = default_ms;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return std::clamp(value, min_ms, std::max(min_ms, max_ms));
}

consumer_settings consumer_settings::of(const config::broker_config& broker) {
  consumer_settings out;
  const auto read = [&](group_duration& into, std::string_view value, std::string_view min, std::string_view max) {
    into = {into.property, broker.int32(value), broker.int32(min), broker.int32(max)};
  };
  read(out.session_timeout, "group.consumer.session.timeout.ms", "group.consumer.min.session.timeout.ms",
       "group.consumer.max.session.timeout.ms");
  read(out.heartbeat_interval, "group.consumer.heartbeat.interval.ms", "group.consumer.min.heartbeat.interval.ms",
       "group.consumer.max.heartbeat.interval.ms");
  read(out.assignment_interval, "group.consumer.assignment.interval.ms", "group.consumer.min.assignment.interval.ms",
       "group.consumer.max.assignment.interval.ms");
  out.max_size = broker.int32("group.consumer.max.size");
  // With a mistake the protocol is off, but groups that the log already holds still need an assignor.
  if (!config::find_consumer_group_mistake(broker)) {
    out.assignors.clear();
    for (const std::string& name : broker.list("group.consumer.assignors")) {
      out.assignors.emplace_back(config::group_assignor_name(name));
    }
  }
  const std::string policy = config::upper_case(broker.string("group.consumer.migration.policy"));
  out.may_upgrade = policy == "BIDIRECTIONAL" || policy == "UPGRADE";
  out.may_downgrade = policy == "BIDIRECTIONAL" || policy == "DOWNGRADE";
  return out;
}

std::string_view why_consumer_protocol_is_off(const metadata::image& image, const config::broker_config& broker) {
  if (image.feature_level("group.version") < 1) {
    return "The consumer group protocol is off: the feature group.version is 0.";
  }
  const auto& offered = broker.list("group.coordinator.rebalance.protocols");
  if (std::ranges::find(offered, "consumer") == offered.end()) {
    return "The consumer group protocol is off: group.coordinator.rebalance.protocols doesn't name it.";
  }
  if (const auto mistake = config::find_consumer_group_mistake(broker)) return mistake->message;
  return {};
}

}  // namespace moldau::coord
