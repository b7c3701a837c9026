#include "sql/source/column_mapping.hpp"

#include <cstdlib>
#include <utility>

#include "common/sql/times.hpp"
#include "core/values/copy_marks.hpp"
#include "core/values/logical_types.hpp"
#include "moldau/connect/decimal.hpp"
#include "sql/dialects/postgres_values.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// The smallest integer that holds so many digits.
schema integer_for(std::int32_t digits) {
  if (digits <= 2) return schema::int8();
  if (digits <= 4) return schema::int16();
  if (digits <= 9) return schema::int32();
  return schema::int64();
}

schema schema_for_numeric(const column& of, const mapping_options& options) {
  const numeric_mapping how = options.numeric;
  // PostgreSQL's numeric without a precision holds anything.
  const bool is_bounded = of.precision > 0;
  const bool has_fraction = of.scale > 0;
  if (of.is_java_numeric && how != numeric_mapping::none) {
    if (is_bounded && of.precision <= 18 && !has_fraction && of.scale == 0) return integer_for(of.precision);
    if (how == numeric_mapping::best_fit_eager_double && (has_fraction || !is_bounded)) return schema::float64();
    // A double holds every number of 15 digits.
    const bool fits_double = options.keeps_types ? is_bounded && has_fraction && of.precision <= 15
                                                 : !is_bounded || (has_fraction && of.precision <= 18);
    if (how == numeric_mapping::best_fit && fits_double) return schema::float64();
  }
  schema_parts parts = schema::decimal(of.scale).parts();
  if (is_bounded) parts.parameters.emplace_back("connect.decimal.precision", std::to_string(of.precision));
  return schema(parts);
}

schema schema_for(const column& of, const mapping_options& options) {
  switch (of.type) {
    case column_type::boolean:
      return schema::boolean();
    case column_type::int8:
      return schema::int8();
    case column_type::int16:
      return schema::int16();
    case column_type::int32:
      return schema::int32();
    case column_type::int64:
      return schema::int64();
    case column_type::float32:
      return schema::float32();
    case column_type::float64:
      return schema::float64();
    case column_type::numeric:
      return schema_for_numeric(of, options);
    case column_type::text:
      if (options.keeps_types && (of.declared == "JSON" || of.declared == "UUID")) {
        return schema::string().named(of.declared == "JSON" ? "io.debezium.data.Json" : "io.debezium.data.Uuid");
      }
      if (options.keeps_types &&
          (of.declared == "uuid" || of.declared == "json" || of.declared == "jsonb" || of.declared == "xml")) {
        return schema::string().parameter(values::postgres_type_parameter, of.declared);
      }
      return schema::string();
    case column_type::bytes:
      return schema::bytes();
    case column_type::date:
      return schema::date();
    case column_type::time:
      return options.timestamps == "micros_logical" ? schema::int64().named("io.debezium.time.MicroTime").versioned(1)
                                                    : schema::time();
    case column_type::timestamp:
      if (options.timestamps == "connect_logical") return schema::timestamp();
      if (options.timestamps == "micros_logical") {
        const schema local = schema::int64().named("io.debezium.time.MicroTimestamp").versioned(1);
        return of.has_zone || !options.is_utc ? local.parameter(values::utc_parameter, "true") : local;
      }
      return options.timestamps.ends_with("long") ? schema::int64() : schema::string();
    case column_type::unsupported:
      break;
  }
  // The items of a box[] have another separator, so it stays one text.
  if (of.dimensions > 0 && of.declared == "box") return schema::string();
  return schema::string().parameter(values::postgres_type_parameter, of.declared);
}

result<value> timestamp_value(std::int64_t us, const std::string& as) {
  if (as == "connect_logical") {
    if (is_infinite(us)) return value::timestamp(us > 0 ? infinity_ms : minus_infinity_ms);
    return value::timestamp(floor_divide(us, 1000));
  }
  if (as == "micros_logical") return is_infinite(us) ? value(us > 0 ? infinity_ms : minus_infinity_ms) : value(us);
  if (is_infinite(us)) return as.ends_with("long") ? value(us) : value(us > 0 ? "infinity" : "-infinity");
  const bool is_nanos = as.starts_with("nanos");
  if (as.ends_with("iso_datetime_string")) return value(timestamp_text(us, 6, 'T') + (is_nanos ? "000" : ""));
  std::int64_t number = us;
  if (is_nanos && __builtin_mul_overflow(us, 1000, &number)) {
    return bad_data("The time " + timestamp_text(us) + " doesn't fit into nanoseconds");
  }
  if (as.ends_with("long")) return value(number);
  return value(std::to_string(number));
}

result<value> time_value(const value& us, const column& of, const std::string& as) {
  if (as == "micros_logical") return us;
  const std::int64_t ms = floor_divide(us.integer(), 1000);
  if (!std::in_range<std::int32_t>(ms)) return fail(row_refused, "Column " + of.name + " holds too long a time");
  return value::time(static_cast<std::int32_t>(ms));
}

result<value> numeric_value(const value& number, const schema& as) {
  if (as.name() == decimal_name) return number;
  const std::string text = decimal_text(number);
  if (as.type() == schema_type::float64) return value(std::strtod(text.c_str(), nullptr));
  const auto integer = connect::detail::parse<std::int64_t>(text);
  if (!integer) return bad_data("The number " + text + " doesn't fit into 64 bits");
  switch (as.type()) {
    case schema_type::int8:
      return value(static_cast<std::int8_t>(*integer));
    case schema_type::int16:
      return value(static_cast<std::int16_t>(*integer));
    case schema_type::int32:
      return value(static_cast<std::int32_t>(*integer));
    default:
      return value(*integer);
  }
}

/// Converts a time, timestamp or numeric, or those in an array.
result<value> mapped_value(const value& from, const column& of, const schema& as, const mapping_options& options) {
  if (from.is_null()) return from;
  if (from.kind() != value_kind::array) {
    if (of.type == column_type::time) return time_value(from, of, options.timestamps);
    return of.type == column_type::timestamp ? timestamp_value(from.integer(), options.timestamps)
                                             : numeric_value(from, as);
  }
  std::vector<value> items;
  for (const value& item : from.items()) {
    MOLDAU_TRY_ASSIGN(value mapped, mapped_value(item, of, as, options));
    items.push_back(std::move(mapped));
  }
  return value::array(items);
}

}  // namespace

row_mapping::row_mapping(std::string_view name, std::vector<column> columns, const mapping_options& options)
    : columns_(std::move(columns)), options_(options) {
  schema_parts parts{.type = schema_type::structure, .name = std::string(name)};
  for (const column& one : columns_) {
    schema field = schema_for(one, options_);
    fields_.push_back(field);
    for (std::int32_t depth = 0; depth < one.dimensions && one.declared != "box"; ++depth) {
      field = schema::array(field.optional());
    }
    // A subject that has lacked this column can only gain an optional field.
    const bool is_optional = one.is_nullable || (one.type == column_type::unsupported && !options_.keeps_types);
    parts.fields.emplace_back(one.name, is_optional ? field.optional() : field);
  }
  type_ = schema(parts);
}

result<value> row_mapping::apply(row from) const {
  schema type = type_;
  for (std::size_t i = 0; i < from.size(); ++i) {
    if (columns_[i].type >= column_type::time || columns_[i].type == column_type::numeric) {
      MOLDAU_TRY_ASSIGN(from[i], mapped_value(from[i], columns_[i], fields_[i], options_));
    }
    if (columns_[i].type == column_type::unsupported && columns_[i].dimensions > 0 && columns_[i].declared != "box" &&
        !from[i].is_null()) {
      column texts = columns_[i];
      texts.type = column_type::text;
      MOLDAU_TRY_ASSIGN(from[i], read_postgres(from[i].text(), texts, time_zone()));
    }
    // A NOT NULL column gives nulls in an outer join, or for a zero date.
    if (from[i].is_null() && !type.field_type(i).is_optional()) {
      schema_parts parts = type.parts();
      parts.fields[i].second = parts.fields[i].second.optional();
      type = schema(parts);
    }
  }
  return value::structure(type, from);
}

}  // namespace moldau::connectors::sql
