#pragma once

#include "server/registry/api.hpp"

namespace moldau::registry {

/// Checks a request before its handler runs. A user who may read a version may also read those that it refers to.
/// Errors: `forbidden`.
[[nodiscard]] api_result<void> check_rights(const api_route& route, const store& state, const http::request& request,
                                            const subject_rights& rights);

}  // namespace moldau::registry
