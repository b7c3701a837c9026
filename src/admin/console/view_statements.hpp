#pragma once

#include <stop_token>
#include <string>

#include "admin/console/json.hpp"
#include "admin/console/options.hpp"
#include "admin/console/parameters.hpp"
#include "admin/operations/connect_cluster.hpp"
#include "sql/query/read_options.hpp"

/// Statements about materialized views, with the user's own login. They block, and plan queries in a child process.
namespace moldau::console {

/// The Connect cluster that runs the views.
struct view_workers {
  /// Null if `refusal` says why the user can't use them.
  operations::connect_cluster* cluster = nullptr;
  std::string address = {};
  error refusal = {};
};

/// The user's login, with the SQL page's options.
[[nodiscard]] result<sql::read_options> make_read_options(const options& settings, const parameters& given);

/// Gives the rows of `SHOW` and `EXPLAIN`. It only describes a `CREATE` or a `DROP`, which the page then confirms.
[[nodiscard]] result<json> answer_view_statement(const options& settings, const view_workers& workers,
                                                 const std::string& text, const parameters& given,
                                                 const std::stop_token& stop);

/// Runs the `CREATE` or `DROP` in the parameter `statement`. The caller checks the right to change connectors.
[[nodiscard]] result<json> change_view(const options& settings, const view_workers& workers, const parameters& given);

/// Deletes a connector. A view's connector is dropped as by the statement, with its checks and with its state.
[[nodiscard]] result<json> delete_connector(const options& settings, const view_workers& workers,
                                            const std::string& name);

}  // namespace moldau::console
