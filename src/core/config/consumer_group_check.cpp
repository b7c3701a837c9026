#include "core/config/consumer_group_check.hpp"

#include <algorithm>
#include <string>

#include "core/config/broker_config.hpp"
#include "core/config/group_assignors.hpp"

namespace moldau::config {

std::optional<consumer_group_mistake> find_consumer_group_mistake(const broker_config& config) {
  constexpr std::string_view session = "group.consumer.session.timeout.ms";
  constexpr std::string_view heartbeat = "group.consumer.heartbeat.interval.ms";
  constexpr std::string_view assignors = "group.consumer.assignors";
  const auto is_within = [&](std::string_view value, std::string_view min, std::string_view max) {
    return config.int32(min) <= config.int32(value) && config.int32(value) <= config.int32(max);
  };
  if (!is_within(session, "group.consumer.min.session.timeout.ms", "group.consumer.max.session.timeout.ms")) {
    return {{session,
             "The consumer group protocol is off: group.consumer.session.timeout.ms must be between "
             "group.consumer.min.session.timeout.ms and group.consumer.max.session.timeout.ms."}};
  }
  if (!is_within(heartbeat, "group.consumer.min.heartbeat.interval.ms", "group.consumer.max.heartbeat.interval.ms")) {
    return {{heartbeat,
             "The consumer group protocol is off: group.consumer.heartbeat.interval.ms must be between "
             "group.consumer.min.heartbeat.interval.ms and group.consumer.max.heartbeat.interval.ms."}};
  }
  if (config.int32(heartbeat) >= config.int32(session)) {
    return {{heartbeat,
             "The consumer group protocol is off: group.consumer.heartbeat.interval.ms must be less than "
             "group.consumer.session.timeout.ms."}};
  }
  const auto& names = config.list(assignors);
  const auto is_unknown = [](const std::string& name) { return group_assignor_name(name).empty(); };
  if (names.empty() || std::ranges::any_of(names, is_unknown)) {
    return {{assignors,
             "The consumer group protocol is off: group.consumer.assignors must name uniform, range or both, and "
             "nothing else."}};
  }
  return std::nullopt;
}

}  // namespace moldau::config
