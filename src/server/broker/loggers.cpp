#include "server/broker/loggers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <string>
#include <string_view>

#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"
#include "server/metadata/resource_config.hpp"

namespace moldau::broker {
namespace {

using metadata::config_operation;
using wire::protocol::incremental_alter_configs_request;

constexpr std::string_view root = "root";

struct named_level {
  std::string_view name;
  base::log_level level;
};
/// By the names that Kafka takes. Nothing in moldau's log is worse than an error, so FATAL shows nothing.
constexpr named_level levels[] = {
    {"DEBUG", base::log_level::debug}, {"ERROR", base::log_level::error}, {"FATAL", base::log_level::off},
    {"INFO", base::log_level::info},   {"TRACE", base::log_level::trace}, {"WARN", base::log_level::warn},
};

result<base::log_level> asked_level(const incremental_alter_configs_request::alterable_config& change) {
  const auto operation = static_cast<config_operation>(change.config_operation);
  switch (operation) {
    case config_operation::set:
    case config_operation::remove:
      break;
    case config_operation::append:
      return fail(errc::invalid_request, "APPEND operation is not allowed for the BROKER_LOGGER resource");
    case config_operation::subtract:
      return fail(errc::invalid_request, "SUBTRACT operation is not allowed for the BROKER_LOGGER resource");
    default:
      return fail(errc::invalid_request,
                  fmt::format("Unknown operation type {} is not allowed for the BROKER_LOGGER resource",
                              change.config_operation));
  }
  if (change.name != root) return fail(errc::invalid_config, fmt::format("Logger {} does not exist!", change.name));
  if (operation == config_operation::remove) {
    return fail(errc::invalid_request, "Removing the log level of the root logger is not allowed");
  }
  if (!change.value) return fail(errc::invalid_request, "Null value not supported for : root");
  const auto* found = std::ranges::find(levels, *change.value, &named_level::name);
  if (found == std::end(levels)) {
    return fail(errc::invalid_config,
                fmt::format("Cannot set the log level of root to {} as it is not a supported log level. Valid log "
                            "levels are DEBUG, ERROR, FATAL, INFO, TRACE, WARN",
                            *change.value));
  }
  return found->level;
}

}  // namespace

std::vector<config::described_config> describe_loggers(const base::logger& log) {
  const auto* now = std::ranges::find(levels, log.level(), &named_level::level);
  return {config::described_config{.name = std::string(root),
                                   .value = std::string(now->name),
                                   .source = config::config_source::dynamic_broker_logger}};
}

result<void> alter_loggers(shard& at, const incremental_alter_configs_request::alter_configs_resource& asked,
                           bool validate_only) {
  const std::string self = std::to_string(at.owner().id().value());
  if (asked.resource_name != self) {
    return fail(errc::invalid_request,
                fmt::format("Unexpected node id. Expected {}, but received {}", self, asked.resource_name));
  }
  const base::log_level before = at.log().level();
  base::log_level level = before;
  for (const auto& change : asked.configs) {
    MOLDAU_TRY_ASSIGN(level, asked_level(change));
  }
  if (validate_only || level == before) return {};
  at.log().set_level(level);
  at.log().warn("the log's level was {} and is {} now", base::name(before), base::name(level));
  return {};
}

}  // namespace moldau::broker
