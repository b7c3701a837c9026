#include "server/broker/share/new_group.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "core/wire/protocol/describe_configs_request.hpp"
#include "core/wire/protocol/describe_configs_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/share/share_service.hpp"
#include "server/broker/wiring/broker_link.hpp"
#include "server/metadata/image.hpp"
#include "server/metadata/resource_config.hpp"

namespace moldau::broker {
namespace {

/// Limits the request to the controller, and then the wait for the brokers. The client repeats its request after that.
constexpr std::int64_t new_group_timeout_ms = 1500;
constexpr auto new_group_poll_interval = std::chrono::milliseconds(10);
constexpr auto new_group_resource_type = static_cast<std::int8_t>(metadata::config_resource_type::group);

/// The initial settings that differ from the defaults of a group's properties.
metadata::config_map initial_group_settings(const config::broker_config& broker) {
  metadata::config_map out;
  for (const auto& [name, source] : {std::pair("share.auto.offset.reset", "moldau.share.initial.auto.offset.reset"),
                                     std::pair("share.isolation.level", "moldau.share.initial.isolation.level")}) {
    const std::string& value = broker.string(source);
    if (metadata::find_resource_definition(metadata::config_resource_type::group, name)->default_value != value)
      out.emplace(name, value);
  }
  return out;
}

rt::task<result<void>> store_absent_group_settings(shard& at, std::string_view group,
                                                   const metadata::config_map& settings) {
  wire::protocol::incremental_alter_configs_request request;
  request.resources.push_back({.resource_type = new_group_resource_type, .resource_name = group});
  auto& changes = request.resources.back().configs;
  const metadata::config_map& own = at.image().config_of(metadata::config_resource_type::group, group);
  for (const auto& [name, value] : settings) {
    // This broker's image may lack a value that the user has just set.
    if (!own.contains(name))
      changes.push_back({.name = name, .value = value, .unknown_tags = {{.tag = metadata::set_if_absent_tag}}});
  }
  if (changes.empty()) co_return result<void>{};
  const auto response = co_await ask_controller(at, request, {.timeout_ms = new_group_timeout_ms});
  if (!response || response->message.responses.empty())
    co_return fail(errc::coordinator_load_in_progress, "The controller hasn't stored the new group's settings yet.");
  const auto& outcome = response->message.responses.front();
  if (outcome.error_code == errc::none) co_return result<void>{};
  if (outcome.error_code == errc::request_timed_out) co_return fail(errc::coordinator_load_in_progress);
  const bool is_denied = outcome.error_code == errc::group_authorization_failed;
  const std::string why = fmt::format(
      "The broker can't store the new group's settings: {} {}Set the group's share.auto.offset.reset and "
      "share.isolation.level yourself.",
      outcome.error_message.value_or(name(outcome.error_code)),
      is_denied ? "The broker's own user needs AlterConfigs on groups. " : "");
  at.log().warn("cannot create share group {:?}: {}", group, why);
  co_return fail(is_denied ? errc::group_authorization_failed : errc::invalid_request, why);
}

rt::task<bool> has_group_settings(shard& at, broker_id broker, std::string_view group,
                                  const metadata::config_map& settings) {
  if (broker == at.owner().id()) {
    const metadata::config_map& own = at.image().config_of(metadata::config_resource_type::group, group);
    co_return std::ranges::all_of(settings, [&](const auto& one) { return own.contains(one.first); });
  }
  wire::protocol::describe_configs_request request;
  request.resources.push_back(
      {.resource_type = new_group_resource_type, .resource_name = group, .configuration_keys = std::nullopt});
  const auto response = co_await at.shares().link().ask<wire::protocol::describe_configs_response>(
      broker, request, {.timeout_ms = new_group_timeout_ms});
  if (!response || response->message.results.empty()) co_return false;
  const auto& described = response->message.results.front();
  // A broker without the right to ask would otherwise never create a group.
  if (described.error_code == errc::group_authorization_failed) co_return true;
  const auto is_stored = [&](const auto& one) {
    return settings.contains(one.name) &&
           one.config_source == static_cast<std::int8_t>(config::config_source::dynamic_group);
  };
  co_return std::cmp_equal(std::ranges::count_if(described.configs, is_stored), settings.size());
}

}  // namespace

rt::task<result<void>> store_new_group_settings(shard& at, std::string_view group) {
  const metadata::config_map settings = initial_group_settings(at.config());
  if (settings.empty() || group.empty()) co_return result<void>{};
  MOLDAU_CO_TRY_ASSIGN(const bool exists,
                       co_await ask_group<bool>(at, group, [&](auto& coordinator, coord::instant, auto reply) {
                         reply(coordinator.has_group(group));
                       }));
  if (exists) co_return result<void>{};
  MOLDAU_CO_TRY(co_await store_absent_group_settings(at, group, settings));

  std::vector<broker_id> brokers{at.owner().id()};
  for (const auto& [id, broker] : *at.image().brokers) {
    if (id != at.owner().id() && !broker->fenced) brokers.push_back(id);
  }
  const rt::time_point deadline = at.world().now() + std::chrono::milliseconds(new_group_timeout_ms);
  while (!brokers.empty()) {
    const bool has_them = co_await has_group_settings(at, brokers.back(), group, settings);
    if (has_them) {
      brokers.pop_back();
    } else if (at.stopping() || at.world().now() >= deadline) {
      co_return fail(errc::coordinator_load_in_progress,
                     fmt::format("Broker {} doesn't have the new group's settings yet.", brokers.back().value()));
    } else {
      co_await at.world().sleep_for(new_group_poll_interval);
    }
  }
  co_return result<void>{};
}

}  // namespace moldau::broker
