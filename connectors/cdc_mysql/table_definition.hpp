#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cdc/core/basics.hpp"

namespace moldau::connectors::cdc::mysql {

enum class column_kind : std::uint8_t {
  integer,
  float32,
  float64,
  decimal,
  bit,
  year,
  date,
  time,
  datetime,
  timestamp,
  /// Text, or bytes if the character set is "binary".
  string,
  enumeration,
  set,
  json,
  point,
  geometry,
  vector,
  // MariaDB's. The binary log shows them as BINARY(n), so only the catalog tells them apart.
  uuid,
  inet4,
  inet6,
};

struct column_definition {
  std::string name = {};
  column_kind kind = column_kind::string;
  bool is_nullable = true;
  bool is_unsigned = false;
  /// Bytes of an integer, enumeration or set; bits of a BIT; digits of a decimal; bytes of a BINARY(n), else 0.
  std::uint32_t size = 0;
  /// Digits behind the point of a decimal or time.
  std::uint32_t scale = 0;
  std::string charset = {};
  std::vector<std::string> labels = {};

  // Only the binary log has these.
  std::uint32_t collation = 0;
  /// The number of bytes in front of a value that give its length.
  std::uint8_t length_size = 0;
  bool is_compressed = false;

  // Only the catalog has these.
  /// A constant, as the server prints it in a result.
  std::optional<std::string> default_text = {};
  bool has_default_now = false;
  /// Of a CHAR(n) or VARCHAR(n), else 0.
  std::uint32_t characters = 0;
  /// FLOAT(M,D), which Debezium widens to a double.
  bool has_float_scale = false;
  /// A signed TINYINT(1), which BOOLEAN stands for.
  bool is_boolean = false;
  bool is_auto_increment = false;
  /// MariaDB's JSON, which is a LONGTEXT with a check.
  bool holds_json = false;
  /// The server's own column, such as the hash of a long unique key.
  bool is_internal = false;

  friend bool operator==(const column_definition&, const column_definition&) = default;
};

struct table_definition {
  table_id name = {};
  std::vector<column_definition> columns = {};
  /// Indexes into `columns`: the primary key, or else the first unique key without nullable columns.
  std::vector<std::size_t> key = {};

  friend bool operator==(const table_definition&, const table_definition&) = default;
};

/// One value, from the binary log or from a query. The column's kind says which member holds it.
struct cell {
  /// A date that the calendar doesn't have, such as 0000-00-00.
  bool is_invalid_date = false;
  /// Integers (unsigned ones cast), bits and years; days of a date; microseconds of other times.
  std::int64_t integer = 0;
  double real = 0;
  /// Strings in the column's character set; decimals, labels, JSON, UUIDs and addresses as UTF-8 text; other bytes.
  std::string_view bytes = {};
};

}  // namespace moldau::connectors::cdc::mysql
