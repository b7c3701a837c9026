#include "core/values/logical_types.hpp"

#include <cstdlib>
#include <vector>

#include "core/values/padded_decimals.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::values {

using connect::schema_type;
using connect::value;
using connect::value_kind;

namespace {

struct named_logical_type {
  std::string_view name;
  /// A name counts only on this type.
  schema_type base;
  logical_type type;
};

constexpr named_logical_type logical_types[] = {
    {connect::decimal_name, schema_type::bytes, {logical_kind::decimal}},
    {connect::date_name, schema_type::int32, {logical_kind::date}},
    {connect::time_name, schema_type::int32, {logical_kind::time, 3}},
    {connect::timestamp_name, schema_type::int64, {logical_kind::instant, 3}},
    {"io.debezium.data.VariableScaleDecimal", schema_type::structure, {logical_kind::decimal}},
    {"io.debezium.data.Json", schema_type::string, {logical_kind::json}},
    {"io.debezium.data.Uuid", schema_type::string, {logical_kind::uuid}},
    {"io.debezium.time.Date", schema_type::int32, {logical_kind::date}},
    {"io.debezium.time.IsoDate", schema_type::string, {logical_kind::date}},
    {"io.debezium.time.Time", schema_type::int32, {logical_kind::time, 3}},
    {"io.debezium.time.MicroTime", schema_type::int64, {logical_kind::time, 6}},
    {"io.debezium.time.NanoTime", schema_type::int64, {logical_kind::time, 9}},
    {"io.debezium.time.IsoTime", schema_type::string, {logical_kind::time, 9}},
    {"io.debezium.time.Timestamp", schema_type::int64, {logical_kind::local_timestamp, 3}},
    {"io.debezium.time.MicroTimestamp", schema_type::int64, {logical_kind::local_timestamp, 6}},
    {"io.debezium.time.NanoTimestamp", schema_type::int64, {logical_kind::local_timestamp, 9}},
    {"io.debezium.time.IsoTimestamp", schema_type::string, {logical_kind::local_timestamp, 9}},
    {"io.debezium.time.ZonedTimestamp", schema_type::string, {logical_kind::instant, 9}},
    {"io.debezium.time.MicroDuration", schema_type::int64, {logical_kind::duration, 6}},
    {"io.debezium.time.NanoDuration", schema_type::int64, {logical_kind::duration, 9}},
};

/// Printing a decimal takes time in the square of its length.
constexpr std::size_t readable_decimal_bytes_max = std::size_t{16} << 10U;

value readable_members(const connect::schema& type, const value& from) {
  const connect::schema keys = type ? type.keys() : type;
  const connect::schema items = type ? type.items() : type;
  if (from.kind() == value_kind::array) {
    std::vector<value> out;
    for (const value& item : from.items()) out.push_back(to_readable(items, item));
    return value::array(out);
  }
  std::vector<value::entry> out;
  for (std::size_t i = 0; i < from.map_size(); ++i) {
    out.emplace_back(to_readable(keys, from.map_key(i)), to_readable(items, from.map_value(i)));
  }
  for (std::size_t i = 0; i < from.items().size(); ++i) {
    out.emplace_back(from.type().field_name(i), to_readable(from.type().field_type(i), from.items()[i]));
  }
  return value::map(out);
}

}  // namespace

logical_type logical_type_of(const connect::schema& type) {
  if (!type || type.name().empty()) return {};
  for (const named_logical_type& each : logical_types) {
    if (each.base != type.type() || each.name != type.name()) continue;
    const bool is_utc = each.type.kind == logical_kind::local_timestamp && type.parameter(utc_parameter) == "true";
    return is_utc ? logical_type{logical_kind::instant, each.type.fraction_digits} : each.type;
  }
  return {};
}

result<value> read_decimal(const value& from) {
  if (from.kind() == value_kind::decimal) return remove_decimal_padding(from);
  const value& scale = from["scale"];
  const value& unscaled = from["value"];
  if (scale.kind() != value_kind::int32 || std::abs(scale.integer()) > connect::decimal_digits_max ||
      unscaled.kind() != value_kind::bytes || unscaled.bytes().empty()) {
    return connect::bad_data("a decimal has no valid scale and value");
  }
  return value::decimal(unscaled.bytes(), static_cast<std::int32_t>(scale.integer()));
}

value to_readable(const connect::schema& type, const value& from) {
  if (from.is_null()) return from;
  switch (const logical_type logical = logical_type_of(type); logical.kind) {
    case logical_kind::none:
      return from.kind() >= value_kind::array && from.kind() <= value_kind::structure ? readable_members(type, from)
                                                                                      : from;
    case logical_kind::json:
    case logical_kind::uuid:
      return from;
    case logical_kind::decimal: {
      const value number = read_decimal(from).value_or(from);
      return number.bytes().size() > readable_decimal_bytes_max ? value::bytes(number.bytes()) : number;
    }
    default: {
      const auto time = read_time(logical, from);
      return time ? value(time_text(logical.kind, *time)) : from;
    }
  }
}

}  // namespace moldau::values
