#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/sql/url.hpp"
#include "sql/database.hpp"

/// The connection settings that the source and the sink share, and opening a connection with them.
namespace moldau::connectors::sql {

/// Reads `connection.url`, `connection.user`, `connection.password` and `db.timezone`.
[[nodiscard]] result<access> access_from(const connect::settings& with);

/// A new connection.
[[nodiscard]] result<std::unique_ptr<database>> open(const access& to);
[[nodiscard]] result<std::unique_ptr<database>> open_sqlite(const access& to);
[[nodiscard]] result<std::unique_ptr<database>> open_postgres(const access& to);
[[nodiscard]] result<std::unique_ptr<database>> open_mariadb(const access& to);

/// Tries `connection.attempts` times, `connection.backoff.ms` apart, as long as the error is one that may pass.
[[nodiscard]] result<std::unique_ptr<database>> open_patiently(const access& to, const connect::settings& with,
                                                               const connect::worker_context& context);

/// Logs the URL's ignored parameters.
void log_ignored_parameters(const access& to, const connect::worker_context& context);
/// Whether `quote.sql.identifiers`, or Aiven's key for it, asks for names as the database folds them without quotes.
[[nodiscard]] bool folds_names(const connect::settings& with);

/// The keys that the source and the sink share.
[[nodiscard]] connect::config_definition connection_keys();
/// Adds what is wrong with them together; the connection if it can be made.
[[nodiscard]] std::unique_ptr<database> check_connection(const connect::settings& with, bool may_create,
                                                         std::vector<connect::config_mistake>& mistakes);

}  // namespace moldau::connectors::sql
