#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "sql/query/read_options.hpp"
#include "sql/views/runner/replacement.hpp"

namespace moldau::views {

[[nodiscard]] view_request read_view_request(const std::map<std::string, std::string>& config);

/// Makes the checks that the worker will make for a view's connector configuration, and changes nothing.
/// `may_get_columns` means that an input is about to be created or changed.
///
/// Errors: `invalid_request` if the worker would stop the view. Any other code means that the check wasn't possible.
[[nodiscard]] result<void> check_view_config(const sql::read_options& reading, client::admin& admin,
                                             const std::map<std::string, std::string>& config, std::int64_t now_ms,
                                             bool may_get_columns);

}  // namespace moldau::views
