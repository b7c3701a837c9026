#pragma once

#include <string>
#include <vector>

#include "admin/cli/context.hpp"
#include "admin/manifest/planner.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::cli {

/// A refusal for each new or changed materialized view that the worker would accept, and then stop.
[[nodiscard]] result<std::vector<std::string>> check_changed_views(const context& in, client::admin& admin,
                                                                   const manifest::change_set& changes);

[[nodiscard]] bool is_sql_path(std::string_view path);
/// A `KafkaConnector` for each view of a script. Empty if it has none. Errors: those of `views::read_view_script`.
[[nodiscard]] result<std::string> convert_view_script(std::string_view text);

}  // namespace moldau::cli
