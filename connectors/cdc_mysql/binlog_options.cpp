#include "binlog_options.hpp"

#include <limits>

#include "core/values/common_settings.hpp"

namespace moldau::connectors::cdc::mysql {

config_definition binlog_keys() {
  config_definition out = capture_keys(3306, "database");
  out.insert(
      out.end(),
      {{.name = "database.server.id",
        .type = config_type::int64,
        .is_required = true,
        .importance = connect::importance::high,
        .doc = "Identifies this connector as a replica. No server, replica or other connector may have the same",
        .least = 1,
        .most = std::numeric_limits<std::uint32_t>::max()},
       choice_key("database.ssl.mode",
                  {"preferred", "disabled", "required", "verify_ca", "verify_identity", "disable", "trust", "verify-ca",
                   "verify-full"},
                  "Whether connections use TLS. The modes that verify the certificate also verify the host name"),
       number_key("connect.timeout.ms", 30'000, 0, "How long a connection may take to open"),
       choice_key("snapshot.locking.mode",
                  {"minimal", "extended", "none", "minimal_percona", "minimal_percona_no_table_locks"},
                  "How long a snapshot blocks writers: until it knows its position, until its end, or not at all"),
       choice_key("bigint.unsigned.handling.mode", {"long", "precise", "adaptive"},
                  "BIGINT UNSIGNED as int64, as a decimal, or as a decimal unless it is AUTO_INCREMENT"),
       choice_key("tinyint1.handling.mode", {"number", "boolean"},
                  "BOOLEAN, which is TINYINT(1), as int8 or as a boolean"),
       choice_key("zero.date.handling.mode", {"replace", "fail"},
                  "With replace, a date such as 0000-00-00 becomes null"),
       choice_key("cascade.handling.mode", {"fail", "warn"},
                  "For a foreign key with CASCADE or SET NULL, whose changes the server doesn't log. With fail, a "
                  "connector without an offset refuses such a table"),
       flag_key("include.schema.changes", true, "Sends DDL statements to the topic that topic.prefix names"),
       flag_key("include.query", false, "Puts the statement that made a change in source.query")});
  return out;
}

result<binlog_options> binlog_options::from(const capture_options& common, flavor declared) {
  const settings& with = common.all;
  binlog_options out{.connector = declared == flavor::mysql ? "mysql" : "mariadb",
                     .dump = {.replica_id = static_cast<std::uint32_t>(with.integer("database.server.id")),
                              .wants_statements = with.flag("include.query")},
                     .has_schema_changes = with.flag("include.schema.changes"),
                     .has_decimal_unsigned_bigint = !is_set_to(with, "bigint.unsigned.handling.mode", "long"),
                     .has_integer_counters = is_set_to(with, "bigint.unsigned.handling.mode", "adaptive"),
                     .has_tiny_booleans = is_set_to(with, "tinyint1.handling.mode", "boolean"),
                     .keeps_types = values::common::is_on(with, values::common::typed_values),
                     .replaces_zero_dates = is_set_to(with, "zero.date.handling.mode", "replace"),
                     .starts_at_oldest_file = is_set_to(with, "snapshot.mode", "never")};
  if (is_set_to(with, "snapshot.locking.mode", "extended")) out.locking = locking_mode::extended;
  if (is_set_to(with, "snapshot.locking.mode", "none")) out.locking = locking_mode::none;
  MOLDAU_TRY_ASSIGN(out.access.login, database_access(with, binlog_keys(), sql::database_kind::mariadb));
  out.access.initial_statements = common.initial_statements();
  sql::database_url& url = out.access.login.url;
  // Without a mode, this flag means "preferred" and lets the driver's own TLS settings apply.
  url.is_mysql = true;
  if (!is_set_to(with, "database.ssl.mode", "preferred")) {
    url.parameters["sslMode"] = sql::lower_case(trim(with.text("database.ssl.mode")));
  }
  url.parameters.try_emplace("connectTimeout", std::to_string(with.integer("connect.timeout.ms")));
  return out;
}

server_access binlog_options::with_timeout(std::int32_t timeout_ms) const {
  server_access out = access;
  out.login.url.parameters.try_emplace("socketTimeout", std::to_string(timeout_ms));
  return out;
}

result<bool> captures_database(const capture_options& options, std::string_view database) {
  for (const std::string_view builtin : {"mysql", "sys", "performance_schema", "information_schema"}) {
    if (database == builtin) return false;
  }
  return options.spaces.admits(database);
}

result<bool> captures_table(const capture_options& options, const table_id& table) {
  if (options.is_signal_table(table)) return true;
  MOLDAU_TRY_ASSIGN(const bool has_database, captures_database(options, table.space));
  if (!has_database) return false;
  return options.captures(table);
}

}  // namespace moldau::connectors::cdc::mysql
