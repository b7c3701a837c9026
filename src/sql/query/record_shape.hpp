#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/query/column.hpp"
#include "sql/query/record_fields.hpp"
#include "sql/query/record_plan.hpp"

namespace moldau::sql {

/// Gives a part of the batch's record with that index. Errors: `invalid_record` fails only that record.
using part_reader = std::function<result<connect::typed_value>(std::size_t, record_part)>;

/// The values that a query uses in one record, and their types. Records with equal keys can share a statement.
struct record_shape {
  /// Stands in `select_list` for each null of an unknown type. No name can contain it.
  static constexpr char null_marker = '\0';

  std::string key = {};
  std::vector<connect::typed_value> values = {};

  /// Whether a text without a schema, such as `"30.50"`, is marked as a number. Such records get their own statement.
  bool marks_numbers = false;

  /// Whether to fill the next two members.
  bool is_described = false;
  /// The engine's input: the record's index, and then `values`.
  std::vector<column> columns = {};
  /// Makes the query's columns from that input.
  std::string select_list = {};

  [[nodiscard]] result<void> read(const record_plan& plan, const part_reader& parts, std::size_t index,
                                  field_checker& checker);

 private:
  [[nodiscard]] result<void> add_field(const used_field& used, const field_view& field, field_checker& checker);
  void add_value(const connect::schema& schema, const connect::value& value);
  void add_sql(std::string_view text);
};

}  // namespace moldau::sql
