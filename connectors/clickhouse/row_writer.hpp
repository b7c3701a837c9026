#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "column_type.hpp"
#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"

namespace moldau::connectors::clickhouse {

/// The format of records whose value is a string: `insertFormat`.
enum class text_format : std::uint8_t { none, json, csv, tsv };

/// The field in which the worker and ExtractNewRecordState mark a deletion.
inline constexpr std::string_view deletion_field = "__deleted";

enum class column_role : std::uint8_t { data, version, deletion_mark };

/// The reasons why a captured change doesn't take effect in a table.
enum class lost_change : std::uint8_t { no_mark_column, no_key, no_version, truncation, resent_row };

struct column {
  std::string name;
  column_type type;
  bool has_default = false;
  /// A row replaces the earlier rows that have its values in all such columns.
  bool is_replacing_key = false;
  /// It chooses the partition, but isn't in that key. So a row's versions may lie in several partitions, where the
  /// order of their inserts doesn't count.
  bool splits_versions = false;
  column_role role = column_role::data;
};

/// Turns the values of records into rows of one table.
class row_writer {
 public:
  struct options {
    text_format text = text_format::json;
    bool skips_unknown_fields = true;
    /// For a null in a column that can't hold it. True: the column's DEFAULT, or else zero or empty. False: the row is
    /// refused. Unset: the DEFAULT, or else an empty array or map.
    std::optional<bool> null_as_default = {};
    /// The CSV or TSV field that means null.
    std::string null_text = "\\N";
    char csv_delimiter = ',';
    bool trims_csv_fields = false;
    bool omits_empty_csv_fields = true;
    bool omits_empty_tsv_fields = false;
    /// A table without the columns of a change event gets the event's row.
    bool opens_events = false;
    /// `moldau.typed.values`: text columns get readable times, and deletions become marked rows.
    bool keeps_types = false;
  };

  row_writer(std::vector<column> columns, options with);

  /// Whether rows are in the format RowBinaryWithDefaults, where a flag precedes each value.
  [[nodiscard]] bool has_defaults() const { return has_defaults_; }
  [[nodiscard]] bool has_json() const;
  /// The columns that rows have values for. Those of unsupported types are left to the server.
  [[nodiscard]] std::vector<std::string> column_names() const;
  /// The names and types, which the server compares with its table.
  [[nodiscard]] std::string header() const;

  /// Adds the names of skipped fields to `unknown_fields`. Errors: `bad_data`; `to` is then as it was before.
  result<void> append(std::string& to, const connect::value& row, std::set<std::string>& unknown_fields,
                      const connect::value& key = {});

  /// Returns the changes that `append` has left out or written in vain since the last call.
  [[nodiscard]] std::set<lost_change> take_lost_changes() { return std::exchange(lost_, {}); }

 private:
  result<void> match_fields(const connect::value& row, std::set<std::string>& unknown_fields);
  result<void> match_text(std::string_view line);
  bool match_nested(std::string_view name, const connect::value& items, std::vector<std::string>& unknown);
  /// False if the record is a change that the table can't take.
  bool accept_change(const connect::value& row);
  /// Fills the columns of the version and the mark. False if a deletion doesn't name its row.
  bool complete_change(const connect::value& key);
  /// Numbers the row if its versions may lie in several partitions. Errors: `bad_data` for a deletion that would miss
  /// its row's partition, and has no version.
  result<void> order_across_partitions();
  void check_version(const column& of, const connect::value* field);
  result<void> append_columns(std::string& to, const connect::schema& row_type) const;

  std::vector<column> columns_;
  options options_;
  bool has_defaults_ = false;
  std::map<std::string, std::size_t, std::less<>> index_;
  /// The column of each field position in the previous record: most records have their fields in the same order.
  std::vector<std::size_t> guesses_;
  /// The previous record's schema, if it was a struct. With the same schema, the guesses need no check.
  connect::schema previous_type_;
  /// For each field of that schema, whether its values may need `to_column_value`.
  std::vector<bool> converts_;
  /// The current record's value for each column; null if it has no such field.
  std::vector<const connect::value*> fields_;
  /// Owns those of `fields_` that aren't part of the record.
  std::vector<connect::value> derived_;
  bool has_split_versions_ = false;
  std::int64_t last_version_ = 0;
  bool is_deletion_ = false;
  bool has_versioned_rows_ = false;
  bool has_versioned_deletions_ = false;
  bool has_unversioned_deletions_ = false;
  std::set<lost_change> lost_;
};

}  // namespace moldau::connectors::clickhouse
