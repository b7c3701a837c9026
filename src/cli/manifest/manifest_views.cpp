#include "cli/manifest/manifest_views.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "cli/io/io.hpp"
#include "cli/services/schema.hpp"
#include "operations/view_class.hpp"
#include "views/statements/view_config_check.hpp"

namespace moldau::cli {

result<std::vector<std::string>> check_changed_views(const context& in, client::admin& admin,
                                                     const manifest::change_set& changes) {
  std::map<std::string, const copy::setting_values*> changed;
  for (const auto& [name, change] : changes.connectors) {
    if (!change.config || !change.config->contains("view.name") || !change.config->contains("view.query")) continue;
    const auto type = change.config->find("connector.class");
    if (type != change.config->end() && operations::is_view_class(type->second)) changed[name] = &*change.config;
  }
  std::vector<std::string> refusals;
  if (changed.empty()) return refusals;
  sql::read_options reading;
  MOLDAU_TRY_ASSIGN(reading.consumer.client, in.client_options());
  MOLDAU_TRY_ASSIGN(reading.registry, open_registry_if_set(in));
  for (const auto& [name, config] : changed) {
    const std::string& query = config->at("view.query");
    const auto is_input = [&, own = config](const auto& other) {
      return other.second != own && views::mentions_name(query, other.second->at("view.name"));
    };
    // The columns of a view that changes in the same run aren't known yet.
    if (std::ranges::any_of(changed, is_input)) continue;
    if (const auto done = views::check_view_config(reading, admin, *config, io::wall_ms()); !done)
      refusals.push_back(fmt::format("connector {}: {}", name, done.error().message));
  }
  return refusals;
}

}  // namespace moldau::cli
