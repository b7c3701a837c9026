#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/values/change_event.hpp"
#include "sql/records/cell.hpp"
#include "sql/records/reader.hpp"

namespace moldau::records {

struct row_view {
  records::form form = form::detect;
  values::row_operation operation = values::row_operation::none;
  /// One cell for each name. All are missing if the row is null, as in a tombstone.
  std::span<const cell> cells = {};
};

/// Reads chosen fields of each record's row. The result equals that of `reader::read_fields` and `values::read_row`,
/// but plain JSON and Avro are read in place, and their other fields are skipped. For one thread at a time.
///
///     column_reader columns({}, {"service", "level"});
///     MOLDAU_TRY_ASSIGN(const row_view row, columns.read(record));
class column_reader {
 public:
  /// `names` are different top-level fields, in their exact spelling. There may be none.
  column_reader(reader_options options, std::vector<std::string> names);
  column_reader(column_reader&&) noexcept;
  column_reader& operator=(column_reader&&) noexcept;
  ~column_reader();

  /// The cells are valid until the next call, and as long as the record's bytes.
  /// Errors: those of `reader::read`, and `invalid_record` for data without fields, such as text.
  [[nodiscard]] result<row_view> read(const record_view& record);

 private:
  struct state;

  [[nodiscard]] result<row_view> read_from_value(const record_view& record);

  std::unique_ptr<state> state_;
};

}  // namespace moldau::records
