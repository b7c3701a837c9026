#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <stop_token>
#include <string>

#include "sql/query/engine.hpp"
#include "sql/views/runner/definition.hpp"
#include "sql/views/statements/view_connectors.hpp"
#include "sql/views/statements/view_syntax.hpp"

namespace moldau::views {

/// The surroundings of one statement.
struct view_session {
  /// The user's login. Its types, its sampling and its skipping apply to a new view.
  const sql::read_options& reading;
  const view_connectors& connectors;
  /// Takes the rows of `SHOW` and `EXPLAIN`.
  sql::result_sink& printer;
  /// That of `reading.registry`.
  std::string registry_url = {};
  std::string time_zone = "UTC";
  /// Whether the user has chosen the time zone. Otherwise a replacement keeps the view's.
  bool has_time_zone = false;
  /// The longest wait for the workers to apply a change.
  std::int64_t timeout_ms = 0;
  std::stop_token stop = {};
  /// Calls `define_view`. The console does so in a child process.
  std::function<result<definition>(const sql::read_options&, client::admin&, const view_query&)> define = {};
  /// May refuse a `CREATE` before it changes anything. It gets the connector's configuration, and may be empty.
  std::function<result<void>(const std::map<std::string, std::string>&, const definition&)> check_rights = {};
  /// Takes a sentence about the progress or the outcome.
  std::function<void(const std::string&)> note = {};
  std::function<std::int64_t()> steady_ns = {};
  std::function<void(std::int64_t)> sleep_until_ns = {};
};

/// The query with the types and the sampling of `reading`.
[[nodiscard]] view_query make_view_query(const sql::read_options& reading, const std::string& text,
                                         const std::string& time_zone);

/// `CREATE` returns when the view has its first result. Errors: `cancelled` after a stop request, which leaves a new
/// view running.
[[nodiscard]] result<void> run_view_statement(const view_session& with, view_statement statement);

}  // namespace moldau::views
