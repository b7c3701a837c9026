#pragma once

#include <cstdint>
#include <string_view>

#include "binlog_stream.hpp"
#include "cdc/core/options.hpp"
#include "session.hpp"

namespace moldau::connectors::cdc::mysql {

enum class locking_mode : std::uint8_t { minimal, extended, none };

/// The settings that only these connectors have.
struct binlog_options {
  /// "mysql" or "mariadb", by the connector's class. The server's own flavor decides how its log is read.
  std::string_view connector = {};
  server_access access = {};
  dump_options dump = {};
  locking_mode locking = locking_mode::minimal;
  bool has_schema_changes = true;
  bool has_decimal_unsigned_bigint = false;
  /// Except for an AUTO_INCREMENT column.
  bool has_integer_counters = false;
  bool has_tiny_booleans = false;
  /// `moldau.typed.values`: a BIT(n) is a number, and MariaDB's JSON is named as such.
  bool keeps_types = false;
  bool replaces_zero_dates = false;
  /// `snapshot.mode=never`.
  bool starts_at_oldest_file = false;

  /// Errors begin with the setting's key.
  [[nodiscard]] static result<binlog_options> from(const capture_options& common, flavor declared);
  /// `access` with a read timeout, unless the settings have one.
  [[nodiscard]] server_access with_timeout(std::int32_t timeout_ms) const;
};

[[nodiscard]] config_definition binlog_keys();

/// The servers' own databases are never captured.
[[nodiscard]] result<bool> captures_database(const capture_options& options, std::string_view database);
[[nodiscard]] result<bool> captures_table(const capture_options& options, const table_id& table);

}  // namespace moldau::connectors::cdc::mysql
