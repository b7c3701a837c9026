#include "admin/cli/admin/removals.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "admin/cli/parser/suggest.hpp"
#include "core/config/definition.hpp"
#include "core/config/listener_override.hpp"

namespace moldau::cli {

bool is_property_of(const client::config_resource& of, std::string_view name) {
  if (of.type == client::resource_type::topic) return config::find_topic_definition(name) != nullptr;
  if (of.type != client::resource_type::broker) return false;
  const auto only_dynamic = config::dynamic_only_definitions();
  const std::string_view of_listener = config::listener_override_base(name);
  return config::find_broker_definition(of_listener.empty() ? name : of_listener) != nullptr ||
         std::ranges::find(only_dynamic, name, &config::definition::name) != only_dynamic.end();
}

result<void> check_removals(client::admin& admin, const client::config_resource& of,
                            const std::vector<client::config_change>& changes) {
  for (const client::config_change& change : changes) {
    // Known names go without asking: the broker may be down because of the very property (KAFKA-20506).
    if (change.what != client::config_change::operation::remove || is_property_of(of, change.name)) continue;
    // It may be of another release, or keep what another one has left.
    const auto described = admin.describe_configs({of}).get();
    if (!described) return std::unexpected<error>(described.error());
    const auto found = described->find(of);
    // What is wrong with the resource itself, the change's own answer tells.
    if (found == described->end() || !found->second) return {};
    std::vector<std::string> names;
    for (const client::config_entry& entry : *found->second) names.push_back(entry.name);
    if (std::ranges::find(names, change.name) != names.end()) continue;
    const std::string near = nearest(change.name, names);
    return fail(errc::invalid_argument, fmt::format("there is no property '{}' to delete{}", change.name,
                                                    near.empty() ? "" : fmt::format("; did you mean '{}'?", near)));
  }
  return {};
}

}  // namespace moldau::cli
