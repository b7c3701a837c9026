#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "admin/kafka_tools/arguments.hpp"
#include "moldau/client/admin.hpp"

/// The part of kafka-configs for users and clients: quotas and SCRAM credentials.
namespace moldau::kafka_tools {

struct config_entity {
  /// "topics", "users" and so on.
  std::string type;
  /// Nothing selects all entities of the type, and an empty name the default one.
  std::optional<std::string> name = {};
};

/// Reads "a=1,b=[2,3]". Errors never show a value.
[[nodiscard]] result<property_map> parse_config_list(std::string_view text);

[[nodiscard]] result<void> describe_client_configs(client::admin& admin, const std::vector<config_entity>& entities);
/// Every entity has a name.
[[nodiscard]] result<void> alter_client_configs(client::admin& admin, const std::vector<config_entity>& entities,
                                                const property_map& added, const std::vector<std::string>& deleted);

}  // namespace moldau::kafka_tools
