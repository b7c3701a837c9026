#include "table_converter.hpp"

#include <array>
#include <bit>

#include "cells.hpp"

namespace moldau::connectors::cdc::mysql {

namespace {

/// An unsigned type gets the next wider field.
field_type integer_field(const column_definition& column, const binlog_options& options) {
  if (column.is_boolean && options.has_tiny_booleans) return {.kind = field_kind::boolean};
  const bool stays_integer = column.is_auto_increment && options.has_integer_counters;
  if (column.size == 8 && column.is_unsigned && options.has_decimal_unsigned_bigint && !stays_integer) {
    return {.kind = field_kind::decimal, .precision = 20};
  }
  const std::uint32_t size = column.size + (column.is_unsigned ? 1 : 0);
  if (size <= 2) return {.kind = size == 1 ? field_kind::int8 : field_kind::int16};
  return {.kind = size <= 4 ? field_kind::int32 : field_kind::int64};
}

field_type field_of(const column_definition& column, const binlog_options& options) {
  const auto size = static_cast<std::int32_t>(column.size);
  const auto scale = static_cast<std::int32_t>(column.scale);
  if (column.is_internal) return {.kind = field_kind::omitted};
  switch (column.kind) {
    case column_kind::integer:
      return integer_field(column, options);
    case column_kind::float32:
      return {.kind = column.has_float_scale ? field_kind::float64 : field_kind::float32};
    case column_kind::float64:
      return {.kind = field_kind::float64};
    case column_kind::decimal:
      return {.kind = field_kind::decimal, .precision = size, .scale = scale};
    case column_kind::bit:
      if (options.keeps_types && size == 64) return {.kind = field_kind::decimal, .precision = 20};
      if (options.keeps_types && size > 1) return {.kind = field_kind::int64};
      return {.kind = size == 1 ? field_kind::boolean : field_kind::bits, .precision = size};
    case column_kind::year:
      return {.kind = field_kind::int32, .logical_name = "time.Year"};
    case column_kind::date:
      return {.kind = field_kind::date};
    case column_kind::time:
      return {.kind = field_kind::time, .scale = scale};
    case column_kind::datetime:
      return {.kind = field_kind::timestamp, .scale = scale};
    case column_kind::timestamp:
      return {.kind = field_kind::zoned_timestamp, .scale = scale};
    case column_kind::string:
      if (options.keeps_types && column.holds_json) return {.logical_name = "data.Json"};
      return {.kind = column.charset == "binary" ? field_kind::bytes : field_kind::text,
              .precision = static_cast<std::int32_t>(column.characters)};
    case column_kind::enumeration:
      return {.logical_name = "data.Enum", .labels = column.labels};
    case column_kind::set:
      return {.logical_name = "data.EnumSet", .labels = column.labels};
    case column_kind::json:
      return {.logical_name = "data.Json"};
    case column_kind::point:
      return {.kind = field_kind::point};
    case column_kind::geometry:
      return {.kind = field_kind::geometry, .logical_name = "Geometry"};
    case column_kind::vector:
      return {.kind = field_kind::float32, .is_array = true};
    case column_kind::uuid:
      return {.logical_name = "data.Uuid"};
    case column_kind::inet4:
    case column_kind::inet6:
      break;
  }
  return {};
}

result<value> integer_value(std::int64_t number, const column_definition& column, const field_converter& field) {
  const auto unsigned_text = [&] { return std::to_string(static_cast<std::uint64_t>(number)); };
  switch (field.type().kind) {
    case field_kind::boolean:
      if (number == 0 || number == 1) return value(number == 1);
      return unconvertible(
          std::to_string(number),
          "set tinyint1.handling.mode=number, and change each boolean column that a target has for a "
          "TINYINT(1) to a number, in PostgreSQL with ALTER TABLE t ALTER c TYPE smallint USING c::int");
    case field_kind::int8:
      return value(static_cast<std::int8_t>(number));
    case field_kind::int16:
      return value(static_cast<std::int16_t>(number));
    case field_kind::int32:
      return value(static_cast<std::int32_t>(number));
    case field_kind::int64:
      if (number >= 0 || !column.is_unsigned) return value(number);
      return unconvertible(unsigned_text(), "set bigint.unsigned.handling.mode=precise");
    default:
      return field.from_number(unsigned_text());
  }
}

value bit_value(std::int64_t bits, const column_definition& column) {
  if (column.size == 1) return bits != 0;
  std::string bytes;
  append_little_endian(bytes, static_cast<std::uint64_t>(bits), (column.size + 7) / 8);
  return value::bytes(as_bytes(bytes));
}

/// The server stores a spatial reference id in front of the well-known binary.
result<value> geometry_value(std::string_view bytes, const field_converter& field) {
  byte_reader in(bytes);
  const auto srid = static_cast<std::int32_t>(in.little_endian(4));
  if (!in.ok()) return bad_data("holds an empty geometry");
  return field.from_wkb(in.rest(), srid == 0 ? value() : value(srid));
}

value vector_value(std::string_view bytes) {
  std::vector<value> items;
  for (byte_reader in(bytes); !in.empty();) {
    items.emplace_back(std::bit_cast<float>(static_cast<std::uint32_t>(in.little_endian(4))));
  }
  return value::array(items);
}

}  // namespace

result<table_converter> table_converter::make(table_definition definition, const capture_setup& setup,
                                              const binlog_options& options, charsets& text) {
  table_converter out(std::move(definition), options, text);
  table_description description{.id = out.definition_.name};
  for (const column_definition& column : out.definition_.columns) {
    type_modes modes = setup.options.modes;
    // decimal.handling.mode doesn't apply to BIGINT UNSIGNED and BIT(64).
    if (column.kind == column_kind::integer || column.kind == column_kind::bit) modes.decimals = decimal_mode::precise;
    field_converter field(field_of(column, options), modes);
    value default_value = out.default_of(column, field);
    description.columns.push_back({column.name, std::move(field), column.is_nullable, std::move(default_value)});
  }
  for (const std::size_t index : out.definition_.key) description.key.push_back(description.columns[index].name);
  MOLDAU_TRY_ASSIGN(out.table_, captured_table::make(std::move(description), setup));
  return out;
}

value table_converter::default_of(const column_definition& column, const field_converter& field) {
  // Debezium's stand-in for the current time is the epoch.
  if (column.has_default_now) return field.zero();
  if (!column.default_text) return {};
  // The catalog is in UTF-8, whatever the column's character set.
  if (field.type().kind == field_kind::text) return *column.default_text;
  const result<cell> parsed = parse_cell(*column.default_text, column);
  if (parsed && parsed->is_invalid_date) return column.is_nullable ? value() : field.zero();
  return parsed ? convert(*parsed, column, field).value_or(value()) : value();
}

result<value> table_converter::convert(const cell& from, const column_definition& column,
                                       const field_converter& field) {
  switch (column.kind) {
    case column_kind::integer:
    case column_kind::year:
      return integer_value(from.integer, column, field);
    case column_kind::float32:
      if (column.has_float_scale) return value(static_cast<double>(static_cast<float>(from.real)));
      return value(static_cast<float>(from.real));
    case column_kind::float64:
      return value(from.real);
    case column_kind::decimal:
      return field.from_number(from.bytes);
    case column_kind::bit:
      return options_->keeps_types ? integer_value(from.integer, column, field) : bit_value(from.integer, column);
    case column_kind::date:
    case column_kind::time:
    case column_kind::datetime:
    case column_kind::timestamp:
      if (!from.is_invalid_date) return field.from_time(from.integer);
      if (options_->replaces_zero_dates) return value();
      return bad_data("holds a date that doesn't exist, such as 0000-00-00: set zero.date.handling.mode=replace");
    case column_kind::string: {
      if (field.type().kind == field_kind::bytes) return field.from_bytes(from.bytes);
      MOLDAU_TRY_ASSIGN(const std::string_view text, text_->to_utf8(column.charset, from.bytes, text_buffer_));
      return value(text);
    }
    case column_kind::point:
    case column_kind::geometry:
      return geometry_value(from.bytes, field);
    case column_kind::vector:
      return vector_value(from.bytes);
    default:
      return value(from.bytes);
  }
}

result<void> table_converter::store(std::span<value> row, std::size_t index, const cell& from) {
  const column_definition& column = definition_.columns[index];
  if (from.is_invalid_date && options_->replaces_zero_dates) {
    if (!column.is_nullable && table_->is_key(index)) {
      return table_->store(row, index, bad_data("is in the key, and holds a date that doesn't exist. Correct the row"));
    }
    table_->warn_of_replacement(index, "holds a date that doesn't exist, which is sent as null");
  }
  return table_->store(row, index, convert(from, column, table_->columns()[index].converter));
}

result<void> table_converter::read_image(byte_reader& in, std::span<value> row) {
  const std::string_view nulls = in.take((row.size() + 7) / 8);
  if (!in.ok()) return malformed("row of " + definition_.name.text());
  for (std::size_t i = 0; i < row.size(); ++i) {
    row[i] = {};
    if (bit_at(nulls, i)) continue;
    const column_definition& column = definition_.columns[i];
    MOLDAU_TRY_ASSIGN(const cell one, read_cell(in, column, cell_buffer_));
    if (table_->needs(i)) MOLDAU_TRY(store(row, i, one));
  }
  return {};
}

std::string table_converter::select_list() const {
  std::vector<std::string> out;
  for (std::size_t i = 0; i < definition_.columns.size(); ++i) {
    const column_definition& column = definition_.columns[i];
    const std::string name = quote_name(column.name);
    if (!table_->needs(i)) {
      out.emplace_back("NULL");
    } else if (column.kind == column_kind::float32 || column.kind == column_kind::float64) {
      // The server prints a FLOAT with six digits, and a DOUBLE(M,D) rounded.
      out.push_back(name + " * 1e0");
    } else if (column.kind == column_kind::bit) {
      out.push_back("CAST(" + name + " AS UNSIGNED)");
    } else if (column.kind != column_kind::string && table_->columns()[i].converter.type().kind == field_kind::text) {
      out.push_back("CAST(" + name + " AS CHAR CHARACTER SET utf8mb4)");
    } else {
      out.push_back(name);
    }
  }
  return join(out);
}

result<void> table_converter::read_result(std::span<const std::optional<std::string_view>> texts,
                                          std::span<value> row) {
  for (std::size_t i = 0; i < row.size(); ++i) {
    row[i] = {};
    const std::optional<std::string_view>& text = texts[i];
    if (!text) continue;
    const column_definition& column = definition_.columns[i];
    MOLDAU_TRY_ASSIGN(const cell one, parse_cell(*text, column));
    MOLDAU_TRY(store(row, i, one));
  }
  return {};
}

}  // namespace moldau::connectors::cdc::mysql
