#pragma once

#include <cstddef>
#include <functional>
#include <limits>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sql/sink/record_layout.hpp"
#include "sql/sink/written_columns.hpp"

namespace moldau::connectors::sql {

/// A statement for the records of a layout, and which of their values are its parameters.
struct row_statement {
  /// Stands in `parameters` for a column that becomes null because the record lacks its field.
  static constexpr std::size_t null_parameter = std::numeric_limits<std::size_t>::max();

  /// Empty: there is nothing to do.
  std::string text = {};
  table_name table = {};
  std::vector<std::size_t> parameters = {};
  /// The column of each parameter.
  std::vector<column> columns = {};
  /// Set if the statement is a plain INSERT of `columns`, which `database::bulk_insert` may be able to replace.
  std::optional<table_name> inserts_into = {};

  /// Replaces `out` with a record's parameters. Errors: `row_refused` if a column would change its value.
  [[nodiscard]] result<void> convert(const database& to, const record_layout& layout, const connect::record& one,
                                     const sink_options& options, row& out) const;
};

/// A table that is written to: knows its columns, creates and extends it, and makes the statements.
class target_table {
 public:
  /// With `show_change`, the table stays as it is: CREATE and ALTER statements are passed to it, and assumed to
  /// succeed.
  explicit target_table(table_name name, std::function<void(const std::string&)> show_change = {})
      : name_(std::move(name)), show_change_(std::move(show_change)) {}

  [[nodiscard]] const table_name& name() const { return name_; }
  result<bool> exists(database& to, const sink_options& options);
  /// The row of a change event, or a tombstone for a deletion. Nothing unless the table exists and is one of rows.
  result<std::optional<connect::record>> open_event(database& to, const connect::record& one,
                                                    const sink_options& options);
  /// The statement that writes, or deletes, records of this layout. Creates the table and adds columns first, if the
  /// settings allow it; else errors say what is missing. Adds the columns of an upsert to `history`. Call outside of a
  /// transaction.
  result<row_statement> statement_for(database& to, const record_layout& layout, const sink_options& options,
                                      written_columns& history);
  /// True once after `statement_for` has created the table.
  [[nodiscard]] bool take_is_created() { return std::exchange(is_created_, false); }
  /// Returns and forgets the warnings about columns that were added or changed.
  [[nodiscard]] std::vector<std::string> take_warnings() { return std::exchange(warnings_, {}); }

 private:
  result<void> look(database& to);
  result<void> locate(database& to, const sink_options& options);
  result<void> create(database& to, const record_layout& layout, const sink_options& options);
  result<void> extend(database& to, const std::vector<const layout_field*>& missing, const sink_options& options);
  result<void> drop_not_null(database& to, const record_layout& layout, const sink_options& options);
  /// Gives columns the digits or the range that their fields have gained.
  result<void> widen_columns(database& to, const record_layout& layout, const sink_options& options);
  result<void> mark_if_inferred(database& to, const layout_field& field, const sink_options& options);
  /// Makes a column whose type was inferred from text one of text, if the record's value has another form.
  result<void> revise_inferred_columns(database& to, const record_layout& layout);
  /// Whether a row that is sent again can be found by the fields of its key.
  result<bool> has_key_of(database& to, const std::vector<std::string>& keys, const sink_options& options);
  /// The unique key that an upsert goes by; empty for a view.
  result<std::vector<std::string>> conflict_key(database& to, const std::vector<std::string>& keys,
                                                const std::vector<std::string>& others, bool is_view_key);
  /// Those of `keys` that the table compares inexactly.
  result<std::vector<inexact_column>> inexact_keys(database& to, const std::vector<std::string>& keys);
  /// The columns outside `written` that `clear.missing.fields` sets to null. One with a default may be the table's own.
  result<std::vector<const column*>> clearable_columns(database& to, const std::vector<const column*>& written,
                                                       const sink_options& options, const written_columns& history);
  [[nodiscard]] const column* find(std::string_view field) const;
  result<std::string> column_text(const database& to, const layout_field& field, const sink_options& options) const;

  table_name name_;
  std::function<void(const std::string&)> show_change_;
  std::optional<std::vector<column>> columns_;
  std::optional<std::vector<std::vector<std::string>>> unique_keys_;
  std::optional<std::vector<inexact_column>> inexact_columns_;
  std::optional<std::vector<std::string>> defaulted_columns_;
  std::optional<std::vector<std::string>> inferred_columns_;
  bool is_view_ = false;
  bool is_created_ = false;
  /// The columns that `drop_not_null` has tried.
  std::set<std::string> relaxed_columns_;
  /// The columns and types that `widen_columns` has tried.
  std::set<std::string> widened_columns_;
  std::vector<std::string> warnings_;
};

}  // namespace moldau::connectors::sql
