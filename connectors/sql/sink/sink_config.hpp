#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/values/placeholder.hpp"
#include "sql/database.hpp"

namespace moldau::connectors::sql {

enum class insert_mode : std::uint8_t { insert, upsert, update };
enum class key_mode : std::uint8_t { none, kafka, record_key, record_value };

/// The sink's settings, read once.
struct sink_options {
  insert_mode mode = insert_mode::insert;
  key_mode keys = key_mode::none;
  std::vector<std::string> key_fields;
  std::vector<std::string> value_fields;
  std::vector<std::string> timestamp_fields;
  /// Of the numbers in those fields.
  std::int64_t timestamp_unit_ns = 1000;
  bool deletes = false;
  bool truncates = false;
  bool creates = false;
  bool evolves = false;
  /// A first record without a schema doesn't show all columns, so `auto.create` adds the others as they appear.
  bool evolves_without_schema = false;
  /// A table without the columns of a change event gets the event's row.
  bool opens_events = false;
  /// Nothing: only the columns that this connector has written.
  std::optional<bool> clears_missing_fields;
  bool drops_not_null = false;
  bool replaces_null = true;
  /// A NOT NULL column gets the field's default even without `replaces_null`.
  bool replaces_refused_null = true;
  std::string table_format;
  /// `topics.to.tables.mapping`, by topic.
  std::map<std::string, std::string, std::less<>> tables;
  bool normalizes_tables = false;
  std::string text_column;
  std::int64_t batch_rows = 3000;
  /// `quote.sql.identifiers=never`.
  bool folds_names = false;
  bool may_round = false;
  /// A transform may have masked a field whose column gets the record's key.
  bool checks_masked_keys = false;
  /// `moldau.typed.values`: a text column gets readable times inside nested values, and base64 in JSON is decoded.
  bool keeps_types = false;
  /// The user hasn't asked for upserts, so a polled row is inserted into a table that lacks its key.
  bool may_insert_polled_rows = false;
  /// `unavailable.value.placeholder`.
  values::value_placeholder placeholder;

  /// With `is_keyed`, the defaults are those for a `keyed_row`.
  [[nodiscard]] static sink_options from(const connect::settings& with, bool is_keyed = false);
  [[nodiscard]] bool upserts_by_record_key() const {
    return keys == key_mode::record_key && mode == insert_mode::upsert && key_fields.empty();
  }
  /// Whether each record adds a row.
  [[nodiscard]] bool appends() const { return mode == insert_mode::insert || keys == key_mode::kafka; }
  /// The table that the settings ask for, before `table.name.normalize`.
  [[nodiscard]] std::string requested_table(std::string_view topic) const;
  /// The table of a topic, as `database::table_from` reads it.
  [[nodiscard]] std::string table_for(std::string_view topic) const;
};

/// The options for each record.
struct sink_modes {
  sink_options plain;
  sink_options keyed;

  [[nodiscard]] static sink_modes from(const connect::settings& with);
  [[nodiscard]] const sink_options& for_record(const connect::record& one) const;
};

[[nodiscard]] connect::config_definition sink_definition();
[[nodiscard]] std::vector<connect::config_mistake> check_sink(const connect::settings& with);

/// `offsets.table`, or its default. Empty: the sink stores no positions.
[[nodiscard]] std::string offsets_table_name(const connect::settings& with);

}  // namespace moldau::connectors::sql
