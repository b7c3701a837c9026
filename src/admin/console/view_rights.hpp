#pragma once

#include <stop_token>
#include <string>
#include <vector>

#include "admin/console/options.hpp"
#include "admin/console/parameters.hpp"
#include "sql/views/runner/definition.hpp"

/// A view runs with its worker's login, so the console checks that the user could do the same. These block.
namespace moldau::console {

/// Plans the query in a child process, with the user's login, and adds the planner's warnings.
[[nodiscard]] result<views::definition> plan_view_as_user(const options& settings, const views::view_query& query,
                                                          std::vector<std::string>& warnings,
                                                          const std::stop_token& stop);

/// Refuses a view unless the user may read its inputs, and write its result and its dead letters.
[[nodiscard]] result<void> check_view_rights(const options& settings, const connector_config& config,
                                             const views::definition& planned);

/// The same for a connector's configuration. It accepts those of other classes.
[[nodiscard]] result<void> check_view_connector(const options& settings, const connector_config& config);

}  // namespace moldau::console
