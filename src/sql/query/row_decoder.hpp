#pragma once

#include <set>
#include <span>
#include <string>
#include <vector>

#include "sql/query/column_buffer.hpp"
#include "sql/query/topic_layout.hpp"
#include "sql/records/column_reader.hpp"

namespace moldau::sql {

/// The last of two headers with one name wins, as with Kafka's `lastHeader`.
[[nodiscard]] connect::value header_map(std::span<const header_view> headers);
/// The value of the column `_operation`.
[[nodiscard]] connect::value operation_name(values::row_operation operation, const record_view& record);

struct row_options {
  /// Indexes of the layout's columns.
  std::vector<std::size_t> columns = {};
  /// Refuse a record with a field that has no column, because `SELECT *` would lose it.
  bool needs_all_fields = false;
  /// Leave out the records that delete their row, and refuse updates that lack a value which is unknown.
  bool is_current_table = false;
  /// Instead of refusing such an update, give it null there, and list the column in `unchanged_columns`.
  bool notes_unchanged = false;
};

/// The values that a captured row's earlier records had. PostgreSQL leaves an unchanged large value out of an update.
struct earlier_values {
  /// A copy of a `records::cell`.
  struct field {
    records::cell_kind kind = records::cell_kind::missing;
    connect::schema type = {};
    connect::value value = {};
    std::string text = {};
  };
  /// By the places of the chosen columns.
  std::vector<field> fields = {};
  /// An estimate.
  std::size_t size_bytes = 0;
};

/// The message for an update whose large value is unknown begins with this.
inline constexpr std::string_view missing_large_value_text = "the row's last update lacks the large value";

/// Turns records into a batch of rows, and decodes only the chosen columns. It does no I/O but for the registry's.
class row_decoder {
 public:
  /// `layout` must outlive the decoder.
  row_decoder(const topic_layout& layout, row_options options);

  /// Errors: `invalid_record` with the cause and its remedy, and the registry's. The batch is then unchanged.
  [[nodiscard]] result<void> append(partition_id partition, const record_view& record,
                                    const earlier_values* earlier = nullptr);
  /// Takes the values that a later update of the record's row may leave out. Errors: the registry's.
  [[nodiscard]] result<void> remember(const record_view& record, earlier_values& to);
  void clear() { truncate(0); }

  [[nodiscard]] std::size_t size() const { return buffers_.front().size(); }
  [[nodiscard]] std::span<const column_buffer> buffers() const { return buffers_; }

  /// Whether `append` has refused a record because the columns lack its field or type.
  [[nodiscard]] bool has_misfit() const { return has_misfit_; }
  /// With `is_current_table`: the names of the columns that are null in some rows, although the source's table may
  /// have a value.
  [[nodiscard]] const std::set<std::string>& backfilled_columns() const { return backfilled_columns_; }
  /// With `is_current_table`: the names of the columns in which a row has the value of a dropped namesake.
  [[nodiscard]] const std::set<std::string>& reused_columns() const { return reused_columns_; }
  /// The chosen columns of which a row lacks the value, and may have it under another name.
  [[nodiscard]] const std::set<const column*>& renamed_columns() const { return renamed_columns_; }
  /// A column of the captured table that the last appended row lacks, although the sample's newest row had it.
  [[nodiscard]] const column* lost_column() const { return lost_column_; }
  /// The places among the chosen columns whose values the last appended row lacks, because an update left them alone.
  [[nodiscard]] const std::vector<std::size_t>& unchanged_columns() const { return unchanged_columns_; }

 private:
  [[nodiscard]] const records::cell& find_renamed_cell(std::size_t buffer, const records::row_view& row,
                                                       const records::cell& own);
  [[nodiscard]] result<void> append_row(partition_id partition, const record_view& record,
                                        const earlier_values* earlier);
  [[nodiscard]] result<void> append_unchanged(std::size_t buffer, const earlier_values* earlier);
  [[nodiscard]] result<records::row_view> read_fields(const record_view& record);
  [[nodiscard]] result<void> check_all_fields(const record_view& record);
  [[nodiscard]] result<bool> append_part(column_source source, const record_view& record, column_buffer& to);
  void truncate(std::size_t rows);
  [[nodiscard]] std::unexpected<error> refuse_misfit(const std::string& what);

  const topic_layout& layout_;
  row_options options_;
  /// The chosen fields, and then their other names.
  std::vector<std::string> field_names_;
  records::column_reader fields_;
  records::reader keys_;
  records::reader values_;
  std::vector<column_buffer> buffers_;
  field_index known_fields_;
  std::set<std::string> backfilled_columns_;
  std::set<std::string> reused_columns_;
  std::set<const column*> renamed_columns_;
  const column* lost_column_ = nullptr;
  std::vector<std::size_t> unchanged_columns_;
  bool reads_fields_ = false;
  bool uses_defaults_ = true;
  bool has_misfit_ = false;
};

}  // namespace moldau::sql
