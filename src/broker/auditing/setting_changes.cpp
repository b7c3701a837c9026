// The audit events of changes to settings.

#include <array>

#include "broker/auditing/changes.hpp"
#include "config/definition.hpp"
#include "config/listener_override.hpp"
#include "metadata/resource_config.hpp"
#include "wire/protocol/alter_configs_request.hpp"
#include "wire/protocol/alter_configs_response.hpp"
#include "wire/protocol/incremental_alter_configs_request.hpp"
#include "wire/protocol/incremental_alter_configs_response.hpp"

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

template <typename Request, typename Response>
void audit_settings(const change_exchange& of, std::string_view action) {
  const auto messages = decode_exchange<Request, Response>(of);
  if (!messages) return;
  change_results<std::pair<std::int8_t, std::string_view>> results;
  for (const auto& one : messages->second.responses) {
    results.by_key.emplace(std::pair(one.resource_type, one.resource_name), one.error_code);
  }
  for (const auto& resource : messages->first.resources) {
    const auto code = results.of({resource.resource_type, resource.resource_name});
    audit_change(of, {action, audited_type_name(resource.resource_type), resource.resource_name, code},
                 [&](json_line& line) {
                   line.open_array("settings");
                   for (const auto& one : resource.configs) {
                     line.open_object({});
                     add_audited_setting(line, resource.resource_type, one.name, one.value);
                     if constexpr (requires { one.config_operation; }) {
                       constexpr std::array<std::string_view, 4> operations{"set", "delete", "append", "subtract"};
                       const auto index = static_cast<std::uint8_t>(one.config_operation);
                       line.text("operation", index < operations.size() ? operations[index] : "unknown");
                     }
                     line.close();
                   }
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
