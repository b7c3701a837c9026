#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/http/http_client.hpp"

namespace moldau::connectors::clickhouse {

/// An SQL string literal.
[[nodiscard]] std::string quote_text(std::string_view text);
/// An SQL identifier.
[[nodiscard]] std::string quote_name(std::string_view name);

struct table_name {
  std::string database;
  std::string table;

  [[nodiscard]] std::string sql() const { return quote_name(database) + "." + quote_name(table); }
  friend auto operator<=>(const table_name&, const table_name&) = default;
};

using query_settings = std::map<std::string, std::string, std::less<>>;

struct server_options {
  http_options http;
  std::int64_t insert_timeout_ms = 240'000;
  query_settings insert_settings;
};

/// An insert has failed with an unknown code while the server parsed its rows or evaluated an expression over them.
inline constexpr errc suspected_rows = errc::invalid_request;

/// An insert that owns its rows.
struct insert_request {
  std::string statement;
  std::string header;
  std::string rows;
  query_settings settings;
};

/// ClickHouse's HTTP interface.
///
/// Errors are retriable if they may pass; a statement may have taken effect then. `errc::invalid_record` means that the
/// server refused the rows of an insert before it wrote any of them.
class server {
 public:
  using row = std::vector<std::string>;

  explicit server(const server_options& options);

  /// All columns of `select` must be strings.
  result<std::vector<row>> query(const std::string& select);
  result<void> execute(const std::string& statement, const query_settings& settings = {});
  /// Sends `statement`, which ends with the name of a format, with the configured settings and `more`.
  result<void> insert(const std::string& statement, std::vector<std::string_view> body, query_settings more);
  /// The configured `session_timezone`; empty if there is none.
  [[nodiscard]] std::string_view session_zone() const;

 private:
  http_client queries_;
  http_client inserts_;
  query_settings insert_settings_;
};

}  // namespace moldau::connectors::clickhouse
