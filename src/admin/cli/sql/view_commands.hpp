#pragma once

#include <stop_token>
#include <string>

#include "admin/cli/sql/sql_command.hpp"
#include "admin/cli/sql/sql_printer.hpp"
#include "sql/query/session.hpp"
#include "sql/views/runner/definition.hpp"

namespace moldau::cli {

/// The surroundings of one statement of `moldau sql`.
struct view_session {
  const context& in;
  const sql_arguments& arguments;
  const sql::read_options& reading;
  sql::session& session;
  sql_printer& printer;
  std::stop_token stop;
  /// Whether an earlier statement has chosen the time zone, which may be the default one.
  bool has_time_zone = false;
};

/// The query with the command's options and the session's time zone.
[[nodiscard]] result<views::view_query> make_view_query(const view_session& with, const std::string& text);

/// Runs a statement for which `is_view_statement` holds. `CREATE` returns when the view has its first result.
[[nodiscard]] result<void> run_view_statement(const view_session& with, const std::string& text);

/// Keeps a query's result up to date in this process, until a stop request.
[[nodiscard]] result<void> follow_query(const view_session& with, const std::string& text);

}  // namespace moldau::cli
