#pragma once

#include "common/sql/url.hpp"
#include "sql/dialects/mariadb_statement.hpp"

/// The columns and rows of a result of MariaDB or MySQL.
namespace moldau::connectors::sql {

/// The URL's choices for reading values.
struct mariadb_mapping {
  /// `wants_exact_types` is `database::read_exact_types`. The URL's own choices win.
  explicit mariadb_mapping(const database_url& url, bool wants_exact_types = false)
      : is_mysql(url.is_mysql),
        is_exact(wants_exact_types),
        has_tiny_booleans((!url.is_mysql || is_exact) && url.parameter("tinyInt1isBit") != "false"),
        has_years_as_dates(url.parameter("yearIsDateType", is_exact ? "false" : "true") != "false"),
        zero_dates(url.parameter("zeroDateTimeBehavior")) {}

  /// `jdbc:mysql:`: Java's two drivers differ in small integers.
  bool is_mysql;
  bool is_exact;
  bool has_tiny_booleans;
  bool has_years_as_dates;
  std::string zero_dates;
};

[[nodiscard]] std::vector<column> mariadb_columns(MYSQL_STMT* of, const mariadb_mapping& how);

/// Reads an executed statement's rows. `on` is told to give up if they aren't read to their end; null if all are here.
[[nodiscard]] result<std::unique_ptr<cursor>> open_mariadb_cursor(MYSQL* on, mariadb_statement statement,
                                                                  const mariadb_mapping& how, const time_zone& zone,
                                                                  const time_zone& session_zone);

}  // namespace moldau::connectors::sql
