#include "sql/sink/field_types.hpp"

#include "sql/dialects/type_names.hpp"
#include "sql/sink/debezium_types.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

std::string field_type_text(const schema& type) {
  static constexpr type_names names = {.date = "Date",
                                       .time = "Time",
                                       .timestamp = "Timestamp",
                                       .boolean = "boolean",
                                       .int8 = "int8",
                                       .int16 = "int16",
                                       .int32 = "int32",
                                       .int64 = "int64",
                                       .float32 = "float32",
                                       .float64 = "float64",
                                       .text = "string",
                                       .bytes = "bytes",
                                       .nested = "a nested value"};
  if (type.name() == decimal_name) return "Decimal with the scale " + std::to_string(type.scale());
  return type.name().starts_with("io.debezium.") ? std::string(type.name()) : names.of(type);
}

/// Continues "..., so"; empty if the column suits the field.
std::string describe_misfit(const schema& type, const column& into) {
  const schema wanted = column_schema_for(type, true);
  const bool is_timestamp = wanted.name() == timestamp_name;
  const bool is_time = is_timestamp || wanted.name() == date_name || wanted.name() == time_name;
  const bool is_number_column = into.type >= column_type::int8 && into.type <= column_type::numeric;
  if (is_time && is_number_column && is_debezium_type(type) && type.type() != schema_type::string)
    return "it gets the field's count of days or fractions of a second";
  const bool is_narrower =
      (type.type() == schema_type::int64 && into.type >= column_type::int8 && into.type <= column_type::int32) ||
      (type.type() == schema_type::int32 && into.type >= column_type::int8 && into.type <= column_type::int16) ||
      (type.type() == schema_type::float64 && into.type == column_type::float32) ||
      (type.name() == decimal_name && into.type == column_type::numeric && into.precision > 0 &&
       into.scale < std::min(type.scale(), 30)) ||
      (is_timestamp && into.type == column_type::date);
  return is_narrower && into.bits == 0 ? "it can't hold all values" : "";
}

}  // namespace

std::string field_types::check(const database& in, const std::string& topic, const std::string& table,
                               const layout_field& field, const column& into) {
  const std::string type = field_type_text(field.type);
  const std::string subject = "The field " + field.name + " of " + topic;
  const std::string target = "the column " + into.name + " of " + table + " is " + into.declared;
  const std::string advice = ". The sink doesn't change a column's type; if the source's has changed, do the same";
  const std::string last = std::exchange(last_types_[{topic, field.name}], type);
  // SQLite's columns hold values of any size, and it has no types for times.
  if (const std::string misfit = in.has_time_types() ? describe_misfit(field.type, into) : ""; !misfit.empty()) {
    return subject + " is " + type + ", but " + target + ", so " + misfit + advice;
  }
  if (last.empty() || last == type) return {};
  // A view's numbers may gain fractions, and a column that can't hold them was reported above.
  if (field.is_view_column && into.type == column_type::numeric) return {};
  // Computed decimals may differ in their scale from record to record.
  if (into.type == column_type::numeric && last.starts_with("Decimal") && type.starts_with("Decimal")) return {};
  return subject + " has changed from " + last + " to " + type + ", and " + target + advice;
}

}  // namespace moldau::connectors::sql
