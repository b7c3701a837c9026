#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "sql/query/read_options.hpp"
#include "sql/views/runner/replacement.hpp"

namespace moldau::views {

[[nodiscard]] view_request read_view_request(const std::map<std::string, std::string>& config);

/// Refuses to remove a column of the view `name` that the view `reader` reads.
[[nodiscard]] result<void> check_reader(const std::string& name, const plan& before, const plan& after,
                                        const std::string& reader, const definition& of_reader);

/// Refuses to delete a view that another one reads, unless that is among `changed_views`. `name` needn't be a view's.
[[nodiscard]] result<void> check_view_deletion(const sql::read_options& reading, client::admin& admin,
                                               const std::string& name, const std::set<std::string>& changed_views);

/// Makes the checks that the worker will make for a view's connector configuration, and changes nothing.
/// `may_get_columns` means that an input is about to be created or changed. Unless a view is among
/// `changed_views`, the new query must keep the columns that it reads.
///
/// Errors: `invalid_request` if the worker would stop the view. Any other code means that the check wasn't possible.
[[nodiscard]] result<void> check_view_config(const sql::read_options& reading, client::admin& admin,
                                             const std::map<std::string, std::string>& config, std::int64_t now_ms,
                                             bool may_get_columns, const std::set<std::string>& changed_views);

}  // namespace moldau::views
