#include "sql/records/json_types.hpp"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "core/values/base64.hpp"
#include "core/values/copy_marks.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "moldau/connect/config.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::records {
namespace {

using connect::schema_type;
using connect::value;
using connect::value_kind;

const std::vector<std::pair<std::string_view, connect::schema>>& named_types() {
  using type = connect::schema;
  static const std::vector<std::pair<std::string_view, type>> all = {
      {"boolean", type::boolean()},
      {"int8", type::int8()},
      {"int16", type::int16()},
      {"int32", type::int32()},
      {"int64", type::int64()},
      {"float32", type::float32()},
      {"float64", type::float64()},
      {"string", type::string()},
      {"bytes", type::bytes()},
      {"date", type::date()},
      {"time", type::int64().named("io.debezium.time.MicroTime")},
      {"timestamp_ms", type::timestamp()},
      {"timestamp", type::int64().named("io.debezium.time.MicroTimestamp")},
      {"timestamp_ns", type::int64().named("io.debezium.time.NanoTimestamp")},
      {"timestamptz", type::string().named("io.debezium.time.ZonedTimestamp")},
      {"json", type::string().named("io.debezium.data.Json")},
      // The member is a string that holds JSON.
      {"json_text", type::string().named("io.debezium.data.Json").versioned(1)},
      {"unknown", type::string().parameter(values::unknown_type_parameter, "true")},
      {"uuid", type::string().named("io.debezium.data.Uuid")},
      {"timetz", type::string().named("io.debezium.time.ZonedTime")},
      {"interval", type::string().named("io.debezium.time.Interval")},
      {"duration", type::int64().named("io.debezium.time.MicroDuration")},
      {"decimal", type::structure("io.debezium.data.VariableScaleDecimal")
                      .field("scale", type::int32())
                      .field("value", type::bytes())}};
  return all;
}

/// A time that is written as a count of units, such as "timestamp(ms)". None for other names.
connect::schema parse_counted_time(std::string_view name) {
  using type = connect::schema;
  const auto debezium = [](const type& base, const std::string& own) { return base.named("io.debezium.time." + own); };
  if (name == "time(ms)") return debezium(type::int32(), "Time");
  if (name == "timestamptz(ms)") return type::timestamp().parameter(values::utc_parameter, "true");
  const std::string_view kind = name.substr(0, name.find('('));
  const std::string_view unit = name.substr(kind.size());
  if (unit != "(ms)" && unit != "(us)" && unit != "(ns)") return {};
  const std::string prefix = unit == "(ms)" ? "" : unit == "(us)" ? "Micro" : "Nano";
  if (kind == "time") return debezium(type::int64(), prefix + "Time");
  if (kind == "duration") return debezium(type::int64(), prefix + "Duration");
  const type local = debezium(type::int64(), prefix + "Timestamp");
  if (kind == "timestamptz") return local.parameter(values::utc_parameter, "true");
  return kind == "timestamp" ? local : type();
}

/// None for an unknown type.
connect::schema parse_named_type(std::string_view name) {
  if (const std::size_t colon = name.find(':'); colon != std::string_view::npos) {
    const connect::schema text = parse_named_type(name.substr(0, colon));
    return text ? text.parameter(values::postgres_type_parameter, name.substr(colon + 1)) : text;
  }
  for (const auto& [known, type] : named_types()) {
    if (known == name) return type.optional();
  }
  if (const connect::schema time = parse_counted_time(name)) return time.optional();
  if (!name.starts_with("decimal(") || !name.ends_with(')')) return {};
  const auto numbers = connect::detail::split(name.substr(8, name.size() - 9));
  const auto scale = numbers.size() == 2 ? connect::detail::parse<std::uint8_t>(numbers[1]) : std::nullopt;
  if (!scale || !connect::detail::parse<std::uint8_t>(numbers[0])) return {};
  const connect::schema decimal = connect::schema::decimal(*scale).optional();
  return numbers[0] == "0" ? decimal : decimal.parameter("connect.decimal.precision", numbers[0]);
}

/// The units of a time of day or a duration, which may be negative or exceed a day.
std::optional<value> convert_clock(const connect::schema& type, std::string_view text) {
  const bool is_negative = text.starts_with('-');
  if (is_negative) text.remove_prefix(1);
  const std::size_t colon = text.find(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const auto hours = connect::detail::parse<std::uint32_t>(text.substr(0, colon));
  auto time = values::read_time({values::logical_kind::time, 9}, value("00" + std::string(text.substr(colon))));
  if (!hours || !time) return std::nullopt;
  time->seconds += std::int64_t{*hours} * 3600;
  const auto count = time->count(values::logical_type_of(type).fraction_digits);
  if (!count) return std::nullopt;
  if (type.type() == schema_type::int64) return value(is_negative ? -*count : *count);
  if (is_negative || *hours > 24) return std::nullopt;
  const auto ms = static_cast<std::int32_t>(*count);
  return type.name() == connect::time_name ? value::time(ms) : value(ms);
}

std::optional<value> convert_decimal(const connect::schema& type, const value& json) {
  const bool has_scale = type.name() == connect::decimal_name;
  if (has_scale && json.kind() == value_kind::string) {
    // A converter with decimal.format=BASE64 has written it.
    const auto bytes = values::from_base64(json.text());
    return bytes && !bytes->empty() ? std::optional(value::decimal(as_bytes(*bytes), type.scale())) : std::nullopt;
  }
  const auto number =
      connect::parse_decimal(values::to_json(json), has_scale ? std::optional(type.scale()) : std::nullopt);
  if (!number) return std::nullopt;
  return has_scale ? *number : value::structure(type, {number->scale(), value::bytes(number->bytes())});
}

template <typename Integer>
std::optional<value> convert_integer(const value& json) {
  if (json.kind() != value_kind::int64 || !std::in_range<Integer>(json.integer())) return std::nullopt;
  return value(static_cast<Integer>(json.integer()));
}

std::optional<value> convert_counted_time(const connect::schema& type, const value& json) {
  if (type.name() == connect::timestamp_name) return value::timestamp(json.integer());
  if (type.type() != schema_type::int32) return type.type() == schema_type::int64 ? std::optional(json) : std::nullopt;
  const std::optional<value> count = convert_integer<std::int32_t>(json);
  return count && type.name() == connect::date_name ? value::date(static_cast<std::int32_t>(json.integer())) : count;
}

std::optional<value> convert_time(const connect::schema& type, const value& json) {
  if (json.kind() == value_kind::int64) return convert_counted_time(type, json);
  if (json.kind() != value_kind::string) return std::nullopt;
  const values::logical_type logical = values::logical_type_of(type);
  const bool is_clock = logical.kind == values::logical_kind::time || logical.kind == values::logical_kind::duration;
  if (is_clock && type.type() != schema_type::string) return convert_clock(type, json.text());
  const auto time = values::read_time(logical, json);
  if (!time) return std::nullopt;
  if (type.type() == schema_type::string) return json;
  if (logical.kind == values::logical_kind::date) {
    const std::int64_t days = time->infinity != 0 ? time->infinity * std::int64_t{INT32_MAX} : time->seconds / 86'400;
    if (!std::in_range<std::int32_t>(days)) return std::nullopt;
    const auto count = static_cast<std::int32_t>(days);
    return type.name() == connect::date_name ? value::date(count) : value(count);
  }
  const auto count = time->infinity != 0 ? time->infinity * INT64_MAX : time->count(logical.fraction_digits);
  if (!count) return std::nullopt;
  return type.name() == connect::timestamp_name ? value::timestamp(*count) : value(*count);
}

template <typename Float>
std::optional<value> convert_float(const value& json) {
  const bool is_special = json == value("NaN") || json == value("Infinity") || json == value("-Infinity");
  const auto number = connect::detail::parse<Float>(is_special ? std::string(json.text()) : values::to_json(json));
  return number ? std::optional(value(*number)) : std::nullopt;
}

/// Only a map with text as keys is an object.
std::optional<value> convert_map(const connect::schema& type, const value& json) {
  const bool is_object = json.kind() == value_kind::map;
  if (!is_object && json.kind() != value_kind::array) return std::nullopt;
  std::vector<value::entry> entries;
  for (std::size_t i = 0; i < (is_object ? json.map_size() : json.items().size()); ++i) {
    const auto key = apply_json_type(type.keys(), is_object ? json.map_key(i) : json.items()[i]["key"]);
    const auto item = apply_json_type(type.items(), is_object ? json.map_value(i) : json.items()[i]["value"]);
    if (!key || key->is_null() || !item) return std::nullopt;
    entries.emplace_back(*key, *item);
  }
  return value::map(entries);
}

std::optional<value> convert_items(const connect::schema& type, const value& json) {
  const bool is_list = type.type() == schema_type::array;
  if (is_list ? json.kind() != value_kind::array
              : json.kind() != value_kind::map || json.map_size() != type.field_count()) {
    return std::nullopt;
  }
  std::vector<value> items(is_list ? json.items().size() : json.map_size());
  for (std::size_t i = 0; i < items.size(); ++i) {
    if (!is_list && json.map_key(i).text() != type.field_name(i)) return std::nullopt;
    auto item = is_list ? apply_json_type(type.items(), json.items()[i])
                        : apply_json_type(type.field_type(i), json.map_value(i));
    if (!item) return std::nullopt;
    items[i] = *std::move(item);
  }
  return is_list ? value::array(items) : value::structure(type, items);
}

}  // namespace

std::string_view find_json_type_name(const connect::schema& type) {
  for (const auto& [name, known] : named_types()) {
    if (known.type() == type.type() && known.name() == type.name()) return name;
  }
  return {};
}

connect::schema parse_json_type(const value& described) {
  if (described.kind() == value_kind::map) {
    connect::schema_parts parts = connect::schema::structure().optional().parts();
    for (std::size_t i = 0; i < described.map_size(); ++i) {
      parts.fields.emplace_back(described.map_key(i).text(), parse_json_type(described.map_value(i)));
      if (!parts.fields.back().second) return {};
    }
    return connect::schema(parts);
  }
  const auto inner = described.items();
  if (inner.empty() || inner.size() > 2) return parse_named_type(described.text());
  const connect::schema items = parse_json_type(inner.back());
  if (!items) return {};
  if (inner.size() == 1) return connect::schema::array(items).optional();
  const connect::schema keys = parse_json_type(inner.front());
  return keys ? connect::schema::map(keys.optional(false), items).optional() : keys;
}

std::optional<value> apply_json_type(const connect::schema& type, const value& json) {
  if (json.is_null()) return json;
  const values::logical_kind logical = values::logical_type_of(type).kind;
  if (logical == values::logical_kind::json && !type.version()) return value(values::to_json(json));
  if (logical == values::logical_kind::decimal) return convert_decimal(type, json);
  if (logical >= values::logical_kind::date && logical <= values::logical_kind::duration)
    return convert_time(type, json);
  const auto if_kind = [&](value_kind kind) { return json.kind() == kind ? std::optional(json) : std::nullopt; };
  switch (type.type()) {
    case schema_type::boolean:
      return if_kind(value_kind::boolean);
    case schema_type::int8:
      return convert_integer<std::int8_t>(json);
    case schema_type::int16:
      return convert_integer<std::int16_t>(json);
    case schema_type::int32:
      return convert_integer<std::int32_t>(json);
    case schema_type::int64:
      return if_kind(value_kind::int64);
    case schema_type::float32:
      return convert_float<float>(json);
    case schema_type::float64:
      return convert_float<double>(json);
    case schema_type::string:
      return if_kind(value_kind::string);
    case schema_type::bytes: {
      const auto bytes = json.kind() == value_kind::string ? values::from_base64(json.text()) : std::nullopt;
      return bytes ? std::optional(value::bytes(as_bytes(*bytes))) : std::nullopt;
    }
    case schema_type::map:
      return convert_map(type, json);
    default:
      return convert_items(type, json);
  }
}

}  // namespace moldau::records
