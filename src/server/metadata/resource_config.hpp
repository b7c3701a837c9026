#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "core/config/broker_config.hpp"
#include "moldau/core/result.hpp"
#include "server/metadata/image.hpp"

namespace moldau::metadata {

/// `AlterConfigOp.OpType`
enum class config_operation : std::int8_t { set = 0, remove = 1, append = 2, subtract = 3 };

/// Null if there is none of that name; only for groups and client metrics.
[[nodiscard]] const config::definition* find_resource_definition(config_resource_type type, std::string_view name);

/// Checks the whole set that a group would have after a request, as Kafka does: names, values, the broker's bounds.
///
/// Errors: `errc::invalid_config` with Kafka's sentence.
[[nodiscard]] result<void> validate_group_config(const config::broker_config& broker, const config_map& all);

/// The same for a subscription to client metrics. Errors: `errc::invalid_config` and, as Kafka answers for names and
/// the interval, `errc::invalid_request`.
[[nodiscard]] result<void> validate_client_metrics_config(const config_map& all);

/// On a SET of IncrementalAlterConfigs, this tag makes the controller keep an existing value. Kafka ignores it.
inline constexpr std::uint32_t set_if_absent_tag = 10'000;

/// The defaults for a share group's redeliveries and dead letters, which depend on the broker, on the group's name and
/// on its `overrides`. They aren't stored, because Kafka 4.3's controller refuses these properties.
[[nodiscard]] config_map share_group_defaults(const config::broker_config& broker, std::string_view group,
                                              const config_map& overrides);

/// All properties of a group, or of a subscription, as DescribeConfigs answers them.
[[nodiscard]] std::vector<config::described_config> describe_group(const config::broker_config& broker,
                                                                   std::string_view group, const config_map& overrides);
[[nodiscard]] std::vector<config::described_config> describe_client_metrics(const config_map& overrides);

/// Whether a share group may send dead letters to a topic of that name. Errors: `invalid_config`.
[[nodiscard]] result<void> check_dead_letter_topic(const config::broker_config& broker, std::string_view name);

}  // namespace moldau::metadata
