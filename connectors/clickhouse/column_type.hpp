#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/values/time_zone.hpp"

namespace moldau::connectors::clickhouse {

enum class type_kind : std::uint8_t {
  unsupported,
  integer,
  decimal,
  floating,
  boolean,
  string,
  fixed_string,
  uuid,
  ip_address,
  enumeration,
  date,
  date_time,
  time,
  json,
  nullable,
  array,
  map,
  tuple,
  variant,
};

/// A ClickHouse type, as far as RowBinary needs it.
struct column_type {
  type_kind kind = type_kind::unsupported;
  /// As the server prints it.
  std::string name = {};
  /// The size of a value in bytes, if it is fixed.
  std::size_t size = 0;
  bool is_signed = true;
  /// Digits of a decimal.
  int precision = 0;
  /// Digits after the point of a decimal or a time.
  int scale = 0;
  /// The zone of times that are written without one.
  values::time_zone zone = {};
  std::vector<column_type> children = {};
  /// The names of a named tuple's elements or of an enum's values.
  std::vector<std::string> labels = {};
  /// The numbers of an enum's values.
  std::vector<std::int64_t> numbers = {};

  [[nodiscard]] bool contains(type_kind wanted) const;
};

/// Parses a type from `system.columns`. Types that can't be written have the kind `unsupported`.
[[nodiscard]] column_type parse_type(std::string_view text, const values::time_zone& server_zone = {});

}  // namespace moldau::connectors::clickhouse
