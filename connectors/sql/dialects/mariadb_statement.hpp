#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "common/sql/mariadb_connection.hpp"
#include "sql/database.hpp"

/// Prepared statements of MariaDB and MySQL: their handles, errors and parameters.
namespace moldau::connectors::sql {

/// An upsert can't raise an error of its own. It overflows a number instead, and the message then quotes one of these.
inline constexpr std::string_view key_conflict_marker = "moldau_key_conflict";
inline constexpr std::string_view other_key_marker = "moldau_other_key";

struct close_mariadb_statement {
  void operator()(MYSQL_STMT* one) const { my().stmt_close(one); }
};
struct free_mariadb_result {
  void operator()(MYSQL_RES* one) const { my().free_result(one); }
};
using mariadb_statement = std::unique_ptr<MYSQL_STMT, close_mariadb_statement>;
using mariadb_result = std::unique_ptr<MYSQL_RES, free_mariadb_result>;

[[nodiscard]] std::unexpected<error> statement_error(MYSQL_STMT* of);

/// Parameters of one row, or of many rows column by column.
class mariadb_parameters {
 public:
  mariadb_parameters(std::span<const row> rows, const time_zone& zone);
  /// For STMT_ATTR_ARRAY_SIZE: arrays of pointers and lengths.
  std::vector<MYSQL_BIND> as_arrays();
  std::vector<MYSQL_BIND> of_row(std::size_t index);

 private:
  struct column_of_values {
    std::vector<std::string> texts;
    std::vector<char*> pointers;
    std::vector<unsigned long> lengths;
    std::vector<char> indicators;
    bool has_bytes = false;
  };
  std::size_t rows_;
  std::vector<column_of_values> columns_;
};

}  // namespace moldau::connectors::sql
