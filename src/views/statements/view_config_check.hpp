#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "sql/read_options.hpp"
#include "views/runner/definition.hpp"

namespace moldau::views {

/// Plans the query of a view's connector configuration as the worker will, and changes nothing.
///
/// Errors: `invalid_request` if the worker would stop the view. It succeeds if it can't tell, as when an input doesn't
/// exist yet or the user may not read it.
[[nodiscard]] result<void> check_view_config(sql::read_options reading, client::admin& admin,
                                             const std::map<std::string, std::string>& config, std::int64_t now_ms);

}  // namespace moldau::views
