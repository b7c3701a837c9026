#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/coord/consumer_settings.hpp"

namespace moldau::coord {

/// The broker's settings for the members of share groups.
struct share_group_settings {
  group_duration session_timeout{"share.session.timeout.ms", 45'000, 45'000, 60'000};
  group_duration heartbeat_interval{"share.heartbeat.interval.ms", 5'000, 5'000, 15'000};
  group_duration assignment_interval{"share.assignment.interval.ms", 1'000, 0, 15'000};
  std::int32_t max_size = 200;

  [[nodiscard]] static share_group_settings of(const config::broker_config& broker);
};

/// One group's settings for the delivery of records.
struct delivery_settings {
  std::int32_t lock_duration_ms = 30'000;
  std::int32_t delivery_limit = 5;
  std::int32_t max_locks = 2000;
  bool may_renew = true;
  bool is_read_committed = false;
  /// How far back a new partition begins: 0 for `latest`, nothing for `earliest`.
  std::optional<std::int64_t> start_age_ms = 0;
  /// The delay before the second delivery. It doubles with each further one.
  std::int32_t backoff_ms = 0;
  std::int32_t backoff_max_ms = 60'000;
  /// Whether the delay also follows an expired lock or a closed session, and not only a release.
  bool backs_off_after_lost_lock = false;
  /// Empty: none.
  std::string dead_letter_topic = {};
  /// The group hasn't named that topic itself.
  bool is_default_dead_letter_topic = false;
  bool copies_dead_letters = false;

  [[nodiscard]] static delivery_settings of(const metadata::image& image, const config::broker_config& broker,
                                            std::string_view group);
  [[nodiscard]] static std::int32_t lock_duration_of(const metadata::image& image, const config::broker_config& broker,
                                                     std::string_view group);
};

/// Why the broker doesn't serve share groups; empty if it does.
[[nodiscard]] std::string_view why_share_groups_are_off(const metadata::image& image,
                                                        const config::broker_config& broker);

}  // namespace moldau::coord
