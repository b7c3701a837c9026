#include "server/coord/share/share_settings.hpp"

#include <algorithm>

#include "core/config/broker_config.hpp"
#include "core/config/text.hpp"
#include "server/metadata/image.hpp"
#include "server/metadata/resource_config.hpp"

namespace moldau::coord {
namespace {

/// A group's property, and the broker's properties with its default and its bounds.
struct share_property {
  std::string_view name;
  std::string_view fallback;
  std::string_view least;
  std::string_view most;
};
constexpr share_property share_session_timeout{"share.session.timeout.ms", "group.share.session.timeout.ms",
                                               "group.share.min.session.timeout.ms",
                                               "group.share.max.session.timeout.ms"};
constexpr share_property share_heartbeat_interval{"share.heartbeat.interval.ms", "group.share.heartbeat.interval.ms",
                                                  "group.share.min.heartbeat.interval.ms",
                                                  "group.share.max.heartbeat.interval.ms"};
constexpr share_property share_assignment_interval{"share.assignment.interval.ms", "group.share.assignment.interval.ms",
                                                   "group.share.min.assignment.interval.ms",
                                                   "group.share.max.assignment.interval.ms"};
constexpr share_property share_lock_duration{"share.record.lock.duration.ms", "group.share.record.lock.duration.ms",
                                             "group.share.min.record.lock.duration.ms",
                                             "group.share.max.record.lock.duration.ms"};
constexpr share_property share_delivery_limit{"share.delivery.count.limit", "group.share.delivery.count.limit",
                                              "group.share.min.delivery.count.limit",
                                              "group.share.max.delivery.count.limit"};
constexpr share_property share_lock_limit{"share.partition.max.record.locks", "group.share.partition.max.record.locks",
                                          "group.share.min.partition.max.record.locks",
                                          "group.share.max.partition.max.record.locks"};

group_duration bounded_share_setting(const config::broker_config& broker, const share_property& property) {
  const std::int32_t value = broker.int32(property.fallback);
  // The broker's own value counts even if it is outside its bounds.
  return {property.name, value, std::min(value, broker.int32(property.least)),
          std::max(value, broker.int32(property.most))};
}

/// Java's "PnDTnHnMn.nS", which the controller has checked.
std::int64_t java_duration_ms(std::string_view text) {
  constexpr double longest_ms = 1e15;
  double total = 0;
  double number = 0;
  double fraction = 0;
  for (const char c : config::upper_case(text)) {
    if (c >= '0' && c <= '9') {
      fraction /= 10;
      number = fraction > 0 ? number + ((c - '0') * fraction) : (number * 10) + (c - '0');
    } else if (c == '.' || c == ',') {
      fraction = 1;
    } else {
      total += number * (c == 'D' ? 86'400'000 : c == 'H' ? 3'600'000 : c == 'M' ? 60'000 : 1000);
      number = 0;
    }
  }
  return static_cast<std::int64_t>(std::min(total, longest_ms));
}

}  // namespace

share_group_settings share_group_settings::of(const config::broker_config& broker) {
  return {.session_timeout = bounded_share_setting(broker, share_session_timeout),
          .heartbeat_interval = bounded_share_setting(broker, share_heartbeat_interval),
          .assignment_interval = bounded_share_setting(broker, share_assignment_interval),
          .max_size = broker.int32("group.share.max.size")};
}

std::int32_t delivery_settings::lock_duration_of(const metadata::image& image, const config::broker_config& broker,
                                                 std::string_view group) {
  group_duration lock = bounded_share_setting(broker, share_lock_duration);
  // A maximum that the user has set limits the default too.
  if (broker.origin_of(share_lock_duration.fallback).source == config::config_source::default_value) {
    lock.max_ms = broker.int32(share_lock_duration.most);
    lock.default_ms = std::min(lock.default_ms, lock.max_ms);
  }
  return lock.of(image, group);
}

delivery_settings delivery_settings::of(const metadata::image& image, const config::broker_config& broker,
                                        std::string_view group) {
  const metadata::config_map& own = image.config_of(metadata::config_resource_type::group, group);
  const metadata::config_map defaults = metadata::share_group_defaults(broker, group, own);
  const auto text = [&](std::string_view property) {
    const metadata::config_map& source = own.contains(property) ? own : defaults;
    const auto found = source.find(property);
    return found == source.end() ? std::string_view() : config::trimmed(found->second);
  };
  const auto bounded = [&](const share_property& property) {
    return bounded_share_setting(broker, property).of(image, group);
  };
  delivery_settings out;
  out.lock_duration_ms = lock_duration_of(image, broker, group);
  out.delivery_limit = bounded(share_delivery_limit);
  out.max_locks = bounded(share_lock_limit);
  out.may_renew = !config::equal_ignoring_case(text("share.renew.acknowledge.enable"), "false");
  out.is_read_committed = text("share.isolation.level") == "read_committed";
  constexpr std::string_view by_duration = "by_duration:";
  if (const std::string_view reset = text("share.auto.offset.reset"); reset == "earliest") {
    out.start_age_ms.reset();
  } else if (reset.starts_with(by_duration)) {
    out.start_age_ms = java_duration_ms(reset.substr(by_duration.size()));
  }
  const std::int32_t default_backoff_ms = broker.int32("moldau.share.redelivery.backoff.ms");
  out.backoff_ms = group_duration{"share.redelivery.backoff.ms", default_backoff_ms, 0, INT32_MAX}.of(image, group);
  out.backs_off_after_lost_lock = own.contains("share.redelivery.backoff.ms");
  const std::int32_t unset_max_ms = std::max(out.backoff_max_ms, out.backoff_ms);
  out.backoff_max_ms = group_duration{"share.redelivery.backoff.max.ms", unset_max_ms, 0, INT32_MAX}.of(image, group);
  out.dead_letter_topic = text("errors.deadletterqueue.topic.name");
  out.is_default_dead_letter_topic = !own.contains("errors.deadletterqueue.topic.name");
  out.copies_dead_letters = config::equal_ignoring_case(text("errors.deadletterqueue.copy.record.enable"), "true");
  return out;
}

std::string_view why_share_groups_are_off(const metadata::image& image, const config::broker_config& broker) {
  if (image.feature_level("share.version") < 1) return "Share groups are off: the feature share.version is 0.";
  const auto& assignors = broker.list("group.share.assignors");
  if (assignors.size() != 1 || (assignors.front() != "simple" && !assignors.front().ends_with(".SimpleAssignor"))) {
    return "Share groups are off: group.share.assignors must be simple.";
  }
  return {};
}

}  // namespace moldau::coord
