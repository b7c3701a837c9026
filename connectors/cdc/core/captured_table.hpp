#pragma once

#include <memory>
#include <set>
#include <span>
#include <utility>

#include "cdc/core/exclusion_check.hpp"
#include "cdc/core/options.hpp"
#include "common/name_collisions.hpp"
#include "common/task_note.hpp"

namespace moldau::connectors::cdc {

struct table_column {
  std::string name;
  field_converter converter;
  bool is_nullable = true;
  /// Null: none.
  value default_value = {};
};

struct table_description {
  table_id id;
  std::vector<table_column> columns;
  /// The names of the primary key's columns, in the key's order.
  std::vector<std::string> key;
  /// The tables for whose sake this one is captured, as their descendant. Settings for their columns apply to it too.
  std::vector<table_id> captured_through = {};
};

/// What a reader of one connector is given. All of it outlives the reader.
struct capture_setup {
  const capture_options& options;
  const connect::source_context& context;
  /// The schema of the envelope's `source`.
  const schema& source_schema;
  /// The topics of the tables that the task has seen; may be null.
  name_collisions* topics = nullptr;
  /// The note in the task's status; may be null.
  task_note* note = nullptr;
  /// May be null.
  exclusion_check* exclusions = nullptr;

  /// Returns a captured table's topic. Warns if another table has it too.
  std::string register_topic(const table_id& table) const;
  /// Warns that no table is captured. The task's status says so until `register_topic` is called.
  void warn_of_no_tables(const std::string& line) const;
  void warn(const std::string& line) const { context.log(severity::warning, line); }
  /// Keeps in the task's status that the copies of a table may differ from it. `why` continues "because it".
  void report_stale_copies(const std::string& table, const std::string& why) const;
  /// The same for a TRUNCATE that gets no record.
  void report_skipped_truncation(const table_id& table) const;
  /// Fails because a change can't become records, or only warns if the settings allow that.
  [[nodiscard]] result<void> unprocessable(const std::string& why) const;
};

/// A table's topic and schemas. A row is one value for each of the table's columns, also for those that aren't needed.
class captured_table {
 public:
  [[nodiscard]] static result<std::shared_ptr<captured_table>> make(table_description description,
                                                                    const capture_setup& setup);

  [[nodiscard]] const table_id& id() const { return description_.id; }
  [[nodiscard]] const std::vector<table_column>& columns() const { return description_.columns; }
  /// The parts of `id` as values, for `source`.
  [[nodiscard]] const value& space_value() const { return space_; }
  [[nodiscard]] const value& name_value() const { return name_; }
  [[nodiscard]] const std::string& topic() const { return topic_; }
  /// None for a table without a key.
  [[nodiscard]] const schema& key_schema() const { return key_schema_; }
  /// True once after the schemas were made.
  [[nodiscard]] bool take_is_key_schema_new() const { return std::exchange(is_key_schema_new_, false); }
  [[nodiscard]] const schema& envelope_schema() const { return envelope_schema_; }
  [[nodiscard]] const std::vector<std::size_t>& key_columns() const { return key_columns_; }
  /// The database's own key, which `message.key.columns` doesn't change.
  [[nodiscard]] const std::vector<std::string>& unique_key() const { return description_.key; }
  /// No two rows have the same key in their records.
  [[nodiscard]] bool has_unique_record_key() const;
  [[nodiscard]] bool is_signal_table() const { return is_signal_table_; }
  [[nodiscard]] bool is_key(std::size_t column) const {
    return std::ranges::find(key_columns_, column) != key_columns_.end();
  }
  /// Whether the key or the value has the column.
  [[nodiscard]] bool needs(std::size_t column) const { return is_needed_[column] != 0; }

  /// Stores a converted value in a row, or treats its error as `event.converting.failure.handling.mode` says.
  [[nodiscard]] result<void> store(std::span<value> row, std::size_t column, result<value> converted) const {
    if (!converted) return refuse(row, column, converted.error());
    row[column] = *std::move(converted);
    return {};
  }
  /// Stores null for a decimal's NaN or infinity. False: the settings forbid that, or the column is in the key.
  [[nodiscard]] bool replace_non_finite(std::span<value> row, std::size_t column) const;
  void warn(const std::string& line) const { setup_.warn(line); }
  /// Warns, once for each column, that a value was replaced. `how` continues "The column ...".
  void warn_of_replacement(std::size_t column, std::string_view how) const;
  /// Makes fields optional where the row has a null, which happens when the catalog is newer than the row. Call it for
  /// all rows of a record before the functions below.
  void admit(std::span<const value> row);
  [[nodiscard]] value key_of(std::span<const value> row) const;
  /// Null for an empty span.
  [[nodiscard]] value value_of(std::span<const value> row) const;

 private:
  struct value_field {
    std::size_t column;
    const column_rewrite* rewrite;
  };
  captured_table(table_description description, const capture_setup& setup);
  /// Whether the table's own name, or one in `captured_through`, matches with that suffix.
  [[nodiscard]] result<bool> matches_any_name(const pattern_list& patterns, const std::string& suffix) const;
  result<void> choose_columns();
  result<void> choose_key();
  /// Hashes the key's hashed columns. Errors: another mask or an exclusion names a column of the key.
  result<void> mask_key();
  void make_schemas();
  [[nodiscard]] result<void> refuse(std::span<value> row, std::size_t column, const error& why) const;
  [[nodiscard]] value rewritten(const value& one, const column_rewrite& how, std::size_t column) const;

  table_description description_;
  capture_setup setup_;
  bool is_signal_table_;
  value space_;
  value name_;
  std::string topic_;
  std::vector<std::uint8_t> is_needed_;
  std::vector<std::size_t> key_columns_;
  std::vector<value_field> fields_;
  std::vector<value_field> hashed_keys_;
  /// The value has all columns as they are.
  bool is_plain_ = false;
  /// Of each column.
  std::vector<schema> field_schemas_;
  /// The columns that `admit` looks at.
  std::vector<std::size_t> watched_;
  schema key_schema_;
  schema row_schema_;
  schema envelope_schema_;
  mutable bool is_key_schema_new_ = false;
  mutable std::set<std::size_t> replaced_columns_;
  /// Scratch space.
  mutable std::vector<value> parts_;
};

/// The schema of the envelope's `transaction`.
[[nodiscard]] const schema& transaction_block_schema();

}  // namespace moldau::connectors::cdc
