#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "core/values/letter_case.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::connectors::sql {

enum class database_kind : std::uint8_t { sqlite, postgres, mariadb };

struct host_port {
  std::string host;
  int port = 0;
};

/// `connection.url`, taken apart: `jdbc:sqlite:FILE`, `jdbc:postgresql://HOST:PORT/DATABASE?NAME=VALUE&…`, and the same
/// with `jdbc:mariadb:` or `jdbc:mysql:`. It works without `jdbc:` too.
struct database_url {
  database_kind kind = database_kind::sqlite;
  /// `jdbc:mysql:`, whose driver has types of its own for small integers.
  bool is_mysql = false;
  /// In the order in which they are tried; none for SQLite.
  std::vector<host_port> hosts;
  /// SQLite: the file.
  std::string database;
  /// The honoured parameters, decoded and spelled as in `parameter_rules`.
  std::map<std::string, std::string, std::less<>> parameters;
  /// One line for each ignored parameter.
  std::vector<std::string> warnings;

  [[nodiscard]] std::string parameter(std::string_view name, std::string_view otherwise = {}) const {
    const auto found = parameters.find(name);
    return found == parameters.end() ? std::string(otherwise) : found->second;
  }
  [[nodiscard]] std::int32_t number(std::string_view name, std::int32_t otherwise) const {
    return connect::detail::parse<std::int32_t>(parameter(name)).value_or(otherwise);
  }
};

using values::lower_case;

/// Errors: a phrase that continues "The URL". It never quotes the URL, which may hold a password.
[[nodiscard]] result<database_url> parse_url(std::string_view text);

}  // namespace moldau::connectors::sql
