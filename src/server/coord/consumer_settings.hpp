#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace moldau::config {
class broker_config;
}
namespace moldau::metadata {
class image;
}

namespace moldau::coord {

/// A time that each group may set for itself, within the broker's bounds.
struct group_duration {
  /// The group's property.
  std::string_view property;
  std::int32_t default_ms = 0;
  std::int32_t min_ms = 0;
  std::int32_t max_ms = 0;

  /// A value outside the bounds, which may have changed since it was set, counts as the nearest bound.
  [[nodiscard]] std::int32_t of(const metadata::image& image, std::string_view group) const;
};

/// The broker's `group.consumer.*` settings.
struct consumer_settings {
  group_duration session_timeout{"consumer.session.timeout.ms", 45'000, 45'000, 60'000};
  group_duration heartbeat_interval{"consumer.heartbeat.interval.ms", 5'000, 5'000, 15'000};
  group_duration assignment_interval{"consumer.assignment.interval.ms", 1'000, 0, 15'000};
  std::int32_t max_size = INT32_MAX;
  /// The first is the default.
  std::vector<std::string> assignors{"uniform", "range"};
  /// `group.consumer.migration.policy`: whether a group with members may change to the consumer protocol, and back.
  bool may_upgrade = true;
  bool may_downgrade = true;

  [[nodiscard]] static consumer_settings of(const config::broker_config& broker);
};

/// Why the broker doesn't serve consumer groups; empty if it does.
[[nodiscard]] std::string_view why_consumer_protocol_is_off(const metadata::image& image,
                                                            const config::broker_config& broker);

}  // namespace moldau::coord
