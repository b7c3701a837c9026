#include "sql/access.hpp"
#include "core/values/common_settings.hpp"

#include <algorithm>
#include <utility>

namespace moldau::connectors::sql {

using namespace connect;  // NOLINT(google-build-using-namespace)

result<access> access_from(const settings& with) {
  auto url = parse_url(with.text("connection.url"));
  if (!url) return fatal("The URL " + url.error().message);
  MOLDAU_TRY_ASSIGN(time_zone zone, time_zone::find(connect::detail::trim(with.text("db.timezone"))));
  access out{.url = *std::move(url),
             .user = std::string(with.text("connection.user")),
             .password = std::string(with.text("connection.password")),
             .zone = std::move(zone)};
  // People write them into the URL as well.
  if (out.user.empty()) out.user = out.url.parameter("user");
  if (out.password.empty()) out.password = out.url.parameter("password", out.url.parameter("password1"));
  std::string level(connect::detail::trim(with.text("transaction.isolation.mode")));
  if (level.empty() || level == "DEFAULT") level = out.url.parameter("transactionIsolation");
  if (level.empty()) return out;
  level = lower_case(level);
  if (level.starts_with("transaction_")) level.erase(0, 12);
  std::ranges::replace_if(level, [](char one) { return one == '_' || one == '-'; }, ' ');
  if (level == "sql server snapshot") level = "repeatable read";
  if (level != "read uncommitted" && level != "read committed" && level != "repeatable read" &&
      level != "serializable") {
    return fatal("The URL's transactionIsolation is no isolation level");
  }
  out.isolation = level;
  return out;
}

result<std::unique_ptr<database>> open(const access& to) {
  switch (to.url.kind) {
    case database_kind::sqlite:
      return open_sqlite(to);
    case database_kind::postgres:
      return open_postgres(to);
    case database_kind::mariadb:
      return open_mariadb(to);
  }
  return fatal("no such kind of database");
}

result<std::unique_ptr<database>> open_patiently(const access& to, const settings& with,
                                                 const worker_context& context) {
  // Without a limit, the worker retries, and shows the outage in the status.
  for (std::int64_t left = with.integer("connection.attempts");; --left) {
    auto out = open(to);
    if (out || !out.error().retriable() || left <= 1) return out;

    context.log(severity::warning, out.error().message + "; " + std::to_string(left - 1) + " more attempts");
    if (!context.wait_ms(with.integer("connection.backoff.ms"))) return out;
  }
}

void log_ignored_parameters(const access& to, const worker_context& context) {
  for (const std::string& one : to.url.warnings) context.log(severity::warning, one);
}

bool folds_names(const settings& with) {
  return lower_case(connect::detail::trim(with.text("quote.sql.identifiers"))) == "never" ||
         !with.flag("sql.quote.identifiers");
}

config_definition connection_keys() {
  return {
      // `check_connection` checks the URL: the message of a key's own check quotes the value, password included.
      {.name = "connection.url",
       .is_required = true,
       .importance = importance::high,
       .doc = "The database: jdbc:postgresql://HOST:5432/DATABASE, jdbc:mariadb://HOST:3306/DATABASE, "
              "jdbc:mysql://HOST:3306/DATABASE or jdbc:sqlite:FILE",
       .group = "Database"},
      {.name = "connection.user", .importance = importance::high, .doc = "Who logs in", .group = "Database"},
      {.name = "connection.password",
       .type = config_type::password,
       .importance = importance::high,
       .doc = "That user's password",
       .group = "Database"},
      {.name = "connection.attempts",
       .type = config_type::int32,
       .importance = importance::low,
       .doc = "How often a connection is tried before the task fails. Unless it is set, an outage never fails it",
       .group = "Database",
       .least = 1},
      {.name = "connection.backoff.ms",
       .type = config_type::int64,
       .default_value = "10000",
       .importance = importance::low,
       .doc = "The time between two attempts, in milliseconds",
       .group = "Database",
       .least = 1},
      {.name = "dialect.name",
       .default_value = "",
       .importance = importance::low,
       .doc = "Accepted for Java's sake: the URL says which database it is",
       .group = "Database"},
      {.name = "jdbc.credentials.provider.class",
       .importance = importance::low,
       .doc = "Only Java's default is supported: use connection.user and connection.password",
       .group = "Database",
       .choices = {"io.confluent.connect.jdbc.util.DefaultJdbcCredentialsProvider"}},
      {.name = "quote.sql.identifiers",
       .default_value = "always",
       .doc = "With never, PostgreSQL's table and column names are folded to lower case, as if they had no quotes",
       .group = "Database",
       .choices = {"always", "never"},
       .ignores_case = true},
      {.name = "sql.quote.identifiers",
       .type = config_type::boolean,
       .default_value = "true",
       .importance = importance::low,
       .doc = "Aiven's key: false means quote.sql.identifiers=never",
       .group = "Database"},
      {.name = "db.timezone",
       .default_value = "UTC",
       .doc = "The zone of times that the database keeps without one: UTC, +02:00, Europe/Berlin",
       .group = "Database",
       .check = [](std::string_view text) -> std::string {
         const auto found = time_zone::find(connect::detail::trim(text));
         return found ? "" : found.error().message;
       }},
  };
}

std::unique_ptr<database> check_connection(const settings& with, bool may_create,
                                           std::vector<config_mistake>& mistakes) {
  auto to = access_from(with);
  if (!to) {
    // The keys' own checks report a missing URL and an unknown zone.
    if (with.has("connection.url") && to.error().code != errc::invalid_config) {
      mistakes.push_back({"connection.url", to.error().message});
    }
    return nullptr;
  }
  to->may_create = may_create;
  auto made = open(*to);
  if (made) return *std::move(made);
  if (values::common::waits_out(with, made.error())) return nullptr;
  mistakes.push_back({"connection.url", "Could not connect: " + made.error().message});
  return nullptr;
}

}  // namespace moldau::connectors::sql
