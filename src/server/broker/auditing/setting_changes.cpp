// The audit events of changes to settings.

#include <array>
#include <set>

#include "core/config/definition.hpp"
#include "core/config/listener_override.hpp"
#include "core/config/mirror_marker.hpp"
#include "core/config/topic_origin.hpp"
#include "core/wire/protocol/alter_configs_request.hpp"
#include "core/wire/protocol/alter_configs_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "server/broker/auditing/changes.hpp"
#include "server/metadata/resource_config.hpp"

namespace moldau::broker {
namespace {

using metadata::config_resource_type;
using security::audit::json_line;

std::string_view audited_type_name(std::int8_t type) {
  switch (static_cast<config_resource_type>(type)) {
    case config_resource_type::topic:
      return "Topic";
    case config_resource_type::broker:
      return "Broker";
    case config_resource_type::broker_logger:
      return "BrokerLogger";
    case config_resource_type::client_metrics:
      return "ClientMetrics";
    case config_resource_type::group:
      return "Group";
    default:
      return "Unknown";
  }
}

const config::definition* audited_definition(config_resource_type type, std::string_view name) {
  if (type == config_resource_type::topic) return config::find_topic_definition(name);
  if (type == config_resource_type::group || type == config_resource_type::client_metrics) {
    return metadata::find_resource_definition(type, name);
  }
  if (type != config_resource_type::broker) return nullptr;
  const std::string_view base = config::listener_override_base(name);
  if (const auto* known = config::find_broker_definition(base.empty() ? name : base)) return known;
  return config::find_dynamic_only_definition(name);
}

bool may_audit_value(config_resource_type type, std::string_view name, std::string_view value) {
  // A URL may have a password or a token.
  if (value.contains("://") && value.find_first_of("@?") != std::string_view::npos) return false;
  if (type == config_resource_type::broker_logger) return value.size() <= std::string_view("TRACE").size();
  const config::definition* known = audited_definition(type, name);
  return known != nullptr && !known->sensitive();
}

void add_old_setting(json_line& line, config_resource_type type, const config::settings& before,
                     std::string_view name) {
  const auto old = before.find(name);
  if (old == before.end()) return;
  if (may_audit_value(type, name, old->second)) {
    line.text("old_value", old->second);
  } else {
    line.flag("old_hidden", true);
  }
}

template <typename Resource>
void add_setting_changes(json_line& line, const Resource& resource, const metadata::image& image) {
  constexpr bool is_incremental = requires { resource.configs.front().config_operation; };
  const auto type = static_cast<config_resource_type>(resource.resource_type);
  const config::settings& before = image.config_of(type, resource.resource_name);
  std::set<std::string_view> kept{config::mirror_property, config::origin_property};
  for (const auto& one : resource.configs) {
    line.open_object({});
    add_audited_setting(line, resource.resource_type, one.name, one.value);
    add_old_setting(line, type, before, one.name);
    if constexpr (is_incremental) {
      constexpr std::array<std::string_view, 4> operations{"set", "delete", "append", "subtract"};
      const auto index = static_cast<std::uint8_t>(one.config_operation);
      line.text("operation", index < operations.size() ? operations[index] : "unknown");
    }
    line.close();
    if (before.contains(one.name)) kept.insert(one.name);
  }
  // AlterConfigs deletes the settings that it doesn't name.
  for (const auto& [name, value] : before) {
    if (is_incremental || kept.contains(name)) continue;
    add_audited_setting(line.open_object({}), resource.resource_type, name, std::nullopt);
    add_old_setting(line, type, before, name);
    line.text("operation", "delete").close();
  }
}

template <typename Request, typename Response>
void audit_settings(const change_exchange& of, std::string_view action) {
  const auto messages = decode_exchange<Request, Response>(of);
  if (!messages) return;
  change_results<std::pair<std::int8_t, std::string_view>> results;
  for (const auto& one : messages->second.responses) {
    results.add(std::pair(one.resource_type, one.resource_name), one.error_code);
  }
  for (const auto& resource : messages->first.resources) {
    const auto code = results.of({resource.resource_type, resource.resource_name});
    audit_change(of, {action, audited_type_name(resource.resource_type), resource.resource_name, code},
                 [&](json_line& line) {
                   add_setting_changes(line.open_array("settings"), resource, of.before);
                   line.close();
                 });
  }
}

}  // namespace

void add_audited_setting(json_line& line, std::int8_t resource_type, std::string_view name,
                         std::optional<std::string_view> value) {
  // A name such as "ssl.key.password=secret" is a mistake that ends with the value.
  const std::size_t separator = name.find_first_of("=: \t\r\n");
  line.text("name", name.substr(0, separator));
  if (separator != std::string_view::npos) {
    line.flag("hidden", true);
    return;
  }
  if (!value) return;
  if (may_audit_value(static_cast<config_resource_type>(resource_type), name, *value)) {
    line.text("value", value);
  } else {
    line.flag("hidden", true);
  }
}

void audit_alter_configs(const change_exchange& of) {
  audit_settings<wire::protocol::alter_configs_request, wire::protocol::alter_configs_response>(of, "replace_settings");
}

void audit_incremental_alter_configs(const change_exchange& of) {
  using namespace wire::protocol;
  audit_settings<incremental_alter_configs_request, incremental_alter_configs_response>(of, "alter_settings");
}

}  // namespace moldau::broker
