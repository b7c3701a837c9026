#include "copy_warnings.hpp"

#include <algorithm>
#include <cstddef>

namespace moldau::connectors::sql {

void copy_warnings::check_columns(const record_layout& layout, const row_statement& statement,
                                  const sink_options& options) {
  if (options.mode == insert_mode::insert || options.clears_missing_fields == false) return;
  if (layout.is_delete() || layout.is_partial() || statement.text.empty()) return;
  std::set<std::string>& written = written_columns_[statement.table];
  for (const column& one : statement.columns) written.insert(one.name);
  for (const std::string& name : written) {
    if (std::ranges::count(statement.columns, name, &column::name) > 0) continue;
    const std::string subject = "missing fields of " + statement.table.full();
    if (!reported_.insert(subject).second) return;
    note_.warn(subject, "A record lacks the field " + name + " that earlier ones had, so its row in " +
                            statement.table.full() + " keeps any old value there. " +
                            (options.clears_missing_fields
                                 ? "To make it null, drop the column's default and NOT NULL"
                                 : "To make it null, set clear.missing.fields=true; false keeps it without this note"));
  }
}

void copy_warnings::check_times(const record_layout& layout, const connect::record& one, const sink_options& options) {
  constexpr double ns_per_year = 365.2425 * 86'400e9;
  if (options.timestamp_fields.empty()) return;
  for (std::size_t i = 0; i < layout.fields().size(); ++i) {
    const layout_field& field = layout.fields()[i];
    const connect::value number = field.is_timestamp ? layout.value_of(one, options, i) : connect::value();
    if (number.kind() != connect::value_kind::int64 || number.integer() <= 0 || is_infinite(number.integer())) continue;
    const double year = 1970 + (number.number() * static_cast<double>(options.timestamp_unit_ns) / ns_per_year);
    if ((year >= 1971 && year < 10'001) || !reported_.insert("unit of " + field.name).second) continue;
    note_.warn("unit of " + field.name,
               "The number " + std::to_string(number.integer()) + " in the field " + field.name + " becomes a time " +
                   (year < 1971 ? "in 1970" : "after the year 9999") +
                   ". Set timestamp.precision.mode to its unit: seconds, milliseconds, microseconds or nanoseconds");
  }
}

}  // namespace moldau::connectors::sql
