#pragma once

#include <string>

#include "views/runner/stored_view.hpp"

/// The checks before a view gets a new definition. `CREATE`, `apply` and the worker all make them.
namespace moldau::views {

/// Whether the queries differ only in their spelling, so that the state of `before` serves `after` too.
[[nodiscard]] bool has_same_plan(const definition& before, const definition& after);

/// Refuses a rebuild that would lack records which the view has read or still needs. The message names the higher
/// `view.revision` with which the user accepts that. Errors: `invalid_request`.
[[nodiscard]] result<void> check_history(client::admin& admin, const std::string& view, const stored_view& before,
                                         const definition& after);

/// Refuses a query that reads its own view through other views. Errors: `invalid_request`.
[[nodiscard]] result<void> check_cycle(sql::read_context& context, client::admin& admin, const std::string& view,
                                       const definition& after);

}  // namespace moldau::views
