#pragma once

#include <vector>

#include "core/base/log.hpp"
#include "core/config/broker_config.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "moldau/core/result.hpp"

namespace moldau::broker {

class shard;

/// KIP-412: a node's loggers, as DescribeConfigs answers them. Kafka has one a Java class; moldau's log has one level,
/// that of the logger "root". It begins as `moldau.log.level` says.
[[nodiscard]] std::vector<config::described_config> describe_loggers(const base::logger& log);

/// Changes them as IncrementalAlterConfigs asks, until the node ends; with `validate_only` it only looks.
///
/// Errors: Kafka's codes and sentences; nothing was changed.
[[nodiscard]] result<void> alter_loggers(
    shard& at, const wire::protocol::incremental_alter_configs_request::alter_configs_resource& asked,
    bool validate_only);

}  // namespace moldau::broker
