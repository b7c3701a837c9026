#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "change.hpp"
#include "row_encoder.hpp"
#include "table_state.hpp"

namespace moldau::connectors::iceberg {

/// The names of the members of a record's key; none if it is a plain value.
[[nodiscard]] std::vector<std::string> key_member_names(const connect::record& one);

/// The top-level columns that identify a row, for upserts.
class row_keys {
 public:
  /// Chooses `id_columns`, or else the table's identifier fields, or else the members of the record's key.
  /// Errors: `bad_data` if the record names no columns, or unknown ones; otherwise fatal.
  [[nodiscard]] static result<field> choose_columns(const table_schema& table,
                                                    const std::vector<std::string>& id_columns,
                                                    const connect::record& first, bool ignores_case);

  /// `columns` is the result of `choose_columns`. `is_configured`: they are from `id_columns`.
  row_keys(field columns, bool is_configured, bool ignores_case);
  row_keys(const row_keys&) = delete;
  row_keys& operator=(const row_keys&) = delete;

  [[nodiscard]] const field& columns() const { return columns_; }
  /// Replaces `out` by the key of the changed row, as a row of `columns`. Errors: `bad_data`.
  [[nodiscard]] result<void> encode(const connect::record& one, const change& what, std::string& out);
  /// The same for another row.
  [[nodiscard]] result<void> encode_row(const schema& type, const value& row, std::string& out);
  /// Errors: `bad_data` if the id columns of a change event's old row may hold made-up values.
  [[nodiscard]] result<void> check_old_row(const connect::record& one, const change& what, const value& row) const;
  /// Whether `encode` takes the values from the record's key, and not from a row.
  [[nodiscard]] static bool uses_record_key(const connect::record& one, const change& what);
  /// Whether the record has a key, and a tombstone with that key wouldn't delete the row with `row_key`.
  [[nodiscard]] bool has_unrelated_key(const connect::record& one, const std::string& row_key);

 private:
  [[nodiscard]] result<void> encode_record_key(const connect::record& one, std::string& out);
  [[nodiscard]] result<void> check_record_key(const connect::record& one, const change& what) const;

  field columns_;
  bool is_configured_;
  bool ignores_case_;
  row_encoder encoder_;
  std::string record_key_;
};

/// Whether the table is partitioned, and a row's partition follows from its key. After a change of the spec it
/// doesn't, because compaction moves rows between specs.
[[nodiscard]] bool key_decides_partition(const table_state& table, const field& key_columns);

}  // namespace moldau::connectors::iceberg
