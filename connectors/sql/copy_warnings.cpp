#include "copy_warnings.hpp"

#include <algorithm>
#include <cstddef>

#include "core/values/unlikely_times.hpp"

namespace moldau::connectors::sql {

namespace {

/// Continues "The column gets". Empty if the column gets the field's value.
std::string describe_lost_type(const layout_field& field, const column& into) {
  if (!field.type) return {};
  if (field.is_json_member && field.type.type() == connect::schema_type::string && into.type == column_type::bytes) {
    return "a JSON text as it is. If that text is bytes in base64, set moldau.typed.values=true to decode it";
  }
  if (field.type.name() == "io.debezium.time.MicroDuration" && into.type == column_type::int64) {
    return "an interval as a number of microseconds. With moldau.typed.values=true, the sink creates a column for "
           "intervals";
  }
  return {};
}

}  // namespace

void copy_warnings::check_columns(const record_layout& layout, const row_statement& statement,
                                  const sink_options& options) {
  if (layout.is_resent() && statement.text.empty() &&
      reported_.insert("resent rows of " + statement.table.full()).second) {
    note_.warn(
        "resent rows of " + statement.table.full(),
        "The source has sent its rows again after a migration. The sink leaves them out, because it would insert "
        "them twice, so the earlier rows of " +
            statement.table.full() +
            " may differ from the source's. It updates them if the "
            "table has the source's key, and the sink has pk.mode=record_key");
  }
  for (std::size_t i = 0; i < statement.parameters.size() && !options.keeps_types; ++i) {
    if (statement.parameters[i] == row_statement::null_parameter) continue;
    const std::string problem = describe_lost_type(layout.fields()[statement.parameters[i]], statement.columns[i]);
    const std::string subject = "column " + statement.columns[i].name + " of " + statement.table.full();
    if (problem.empty() || !reported_.insert(subject).second) continue;
    note_.warn(subject, "The " + subject + " gets " + problem);
  }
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
  if (options.timestamp_fields.empty()) return;
  for (std::size_t i = 0; i < layout.fields().size(); ++i) {
    const layout_field& field = layout.fields()[i];
    const connect::value number = field.is_timestamp ? layout.value_of(one, options, i) : connect::value();
    if (number.kind() != connect::value_kind::int64 || number.integer() <= 0 || is_infinite(number.integer())) continue;
    const std::string doubt = values::describe_unlikely_time(number.integer(), options.timestamp_unit_ns, field.name);
    if (doubt.empty() || !reported_.insert("unit of " + field.name).second) continue;
    note_.warn("unit of " + field.name,
               "The " + doubt +
                   ". Set timestamp.precision.mode to its unit: seconds, milliseconds, microseconds or nanoseconds");
  }
}

}  // namespace moldau::connectors::sql
