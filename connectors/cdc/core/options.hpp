#pragma once

#include <optional>
#include <span>

#include "cdc/core/field_type.hpp"
#include "cdc/core/hash_mask.hpp"
#include "cdc/core/name_filter.hpp"
#include "common/sql/endpoint.hpp"
#include "core/values/placeholder.hpp"

/// The settings that all databases' connectors share.
namespace moldau::connectors::cdc {

// The enumerators are in the order of their settings' choices.
enum class snapshot_mode : std::uint8_t { initial, initial_only, always, when_needed, no_data };
enum class name_adjustment : std::uint8_t { none, avro, avro_unicode };

/// `column.mask.with.N.chars`, `column.mask.hash.*` or `column.truncate.to.N.chars`.
struct column_rewrite {
  pattern_list columns;
  std::size_t length = 0;
  bool is_mask = false;
  /// Set for a mask that is a hash.
  std::optional<hash_mask> hash = {};
};

/// An entry of `message.key.columns`.
struct key_rule {
  pattern_list tables;
  pattern_list columns;
};

struct capture_options {
  std::string prefix;
  std::string delimiter = ".";
  /// PostgreSQL's schemas, or MySQL's databases.
  name_filter spaces;
  name_filter tables;
  name_filter columns;
  std::vector<key_rule> key_rules;
  std::vector<column_rewrite> rewrites;
  type_modes modes;
  name_adjustment schema_names = name_adjustment::none;
  name_adjustment field_names = name_adjustment::none;
  values::value_placeholder placeholder;
  snapshot_mode snapshot = snapshot_mode::initial;
  pattern_list snapshot_tables;
  /// The letters of `skipped.operations`.
  std::string skipped_operations;
  bool has_tombstones = true;
  bool skips_unchanged = false;
  bool has_transaction_metadata = false;
  bool has_context_headers = true;
  /// A value that its field can't hold becomes null, with a warning.
  bool tolerates_values = false;
  /// So does a decimal's NaN or infinity, as in Debezium.
  bool tolerates_non_finite = false;
  /// An event that can't be turned into records is skipped, with a warning.
  bool tolerates_events = false;
  std::size_t batch_records = 2048;
  /// `signal.data.collection` and `signal.file`; empty if that channel is off.
  std::string signal_table;
  std::string signal_path;
  /// The settings under their current names.
  settings all;

  /// `space_key` is "schema" or "database". Errors name the setting.
  [[nodiscard]] static result<capture_options> from(const settings& with, std::string_view space_key);

  [[nodiscard]] bool is_signal_table(const table_id& table) const {
    return !signal_table.empty() && table.text() == signal_table;
  }
  /// The signal table is always captured, as in Debezium.
  [[nodiscard]] result<bool> captures(const table_id& table) const;
  [[nodiscard]] bool skips(char operation) const { return skipped_operations.contains(operation); }
  /// The tables that a snapshot reads, in its order. `captured` must be sorted by name.
  [[nodiscard]] result<std::vector<table_id>> snapshot_order(const std::vector<table_id>& captured) const;
  /// The query that `snapshot.select.statement.overrides` has for the table; empty if there is none.
  [[nodiscard]] std::string snapshot_override(const table_id& table) const;
  /// `database.initial.statements`, split.
  [[nodiscard]] std::vector<std::string> initial_statements() const;
};

[[nodiscard]] config_definition capture_keys(std::int32_t default_port, std::string_view space_key);

/// Keys of the common shapes.
[[nodiscard]] connect::config_key text_key(std::string name, std::optional<std::string> otherwise, std::string doc);
[[nodiscard]] connect::config_key flag_key(std::string name, bool otherwise, std::string doc);
[[nodiscard]] connect::config_key number_key(std::string name, std::int64_t otherwise, std::int64_t least,
                                             std::string doc);
/// The first choice is the default.
[[nodiscard]] connect::config_key choice_key(std::string name, std::vector<std::string> choices, std::string doc);
[[nodiscard]] connect::config_key patterns_key(std::string name, std::string doc);
/// Whether a setting has that value, without regard to case.
[[nodiscard]] bool is_set_to(const settings& with, std::string_view key, std::string_view text);

/// The host, port and login. Undeclared `database.*` and `driver.*` settings are parameters of the Java driver's URL,
/// and are treated as the SQL connectors treat those.
[[nodiscard]] result<sql::access> database_access(const settings& with, const config_definition& declared,
                                                  sql::database_kind kind);

/// Replaces what a topic's or Avro's name can't have.
[[nodiscard]] std::string topic_name(std::string_view text);
[[nodiscard]] std::string adjusted_name(std::string_view name, name_adjustment how, bool keeps_dots);

}  // namespace moldau::connectors::cdc
