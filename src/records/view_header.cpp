#include "records/view_header.hpp"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "data/base64.hpp"
#include "data/json.hpp"
#include "data/logical_types.hpp"
#include "moldau/connect/config.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::records {
namespace view_json {

using connect::schema_type;
using connect::value;
using connect::value_kind;

constexpr std::string_view precision_parameter = "connect.decimal.precision";

const std::vector<std::pair<std::string_view, connect::schema>>& named_types() {
  using type = connect::schema;
  static const std::vector<std::pair<std::string_view, type>> all = {
      {"boolean", type::boolean()},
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
      {"json", type::string().named("io.debezium.data.Json")}};
  return all;
}

value describe(const connect::schema& type) {
  if (!type) return {};
  if (type.type() == schema_type::array) return value::array({describe(type.items())});
  if (type.type() == schema_type::map) return value::array({describe(type.keys()), describe(type.items())});
  if (type.type() == schema_type::structure) {
    std::vector<value::entry> fields;
    for (std::size_t i = 0; i < type.field_count(); ++i)
      fields.emplace_back(type.field_name(i), describe(type.field_type(i)));
    return value::map(fields);
  }
  if (type.name() == connect::decimal_name)
    return fmt::format("decimal({},{})", type.parameter(precision_parameter).value_or("38"), type.scale());
  for (const auto& [name, known] : named_types()) {
    if (known.type() == type.type() && known.name() == type.name()) return name;
  }
  return "json";
}

/// None for an unknown type.
connect::schema parse_named_type(std::string_view name) {
  for (const auto& [known, type] : named_types()) {
    if (known == name) return type.optional();
  }
  if (!name.starts_with("decimal(") || !name.ends_with(')')) return {};
  const auto numbers = connect::detail::split(name.substr(8, name.size() - 9));
  const auto scale = numbers.size() == 2 ? connect::detail::parse<std::uint8_t>(numbers[1]) : std::nullopt;
  if (!scale || !connect::detail::parse<std::uint8_t>(numbers[0])) return {};
  return connect::schema::decimal(*scale).parameter(precision_parameter, numbers[0]).optional();
}

connect::schema parse_type(const value& described) {
  if (described.kind() == value_kind::map) {
    connect::schema_parts parts = connect::schema::structure().optional().parts();
    for (std::size_t i = 0; i < described.map_size(); ++i) {
      parts.fields.emplace_back(described.map_key(i).text(), parse_type(described.map_value(i)));
      if (!parts.fields.back().second) return {};
    }
    return connect::schema(parts);
  }
  const auto inner = described.items();
  if (inner.empty() || inner.size() > 2) return parse_named_type(described.text());
  const connect::schema items = parse_type(inner.back());
  if (!items) return {};
  if (inner.size() == 1) return connect::schema::array(items).optional();
  const connect::schema keys = parse_type(inner.front());
  return keys ? connect::schema::map(keys.optional(false), items).optional() : keys;
}

std::optional<value> convert_time(const connect::schema& type, const value& json) {
  if (json.kind() != value_kind::string) return std::nullopt;
  const data::logical_type logical = data::logical_type_of(type);
  const auto time = data::read_time(logical, json);
  if (!time) return std::nullopt;
  if (type.type() == schema_type::string) return json;
  if (logical.kind == data::logical_kind::date) {
    const std::int64_t days = time->infinity != 0 ? time->infinity * std::int64_t{INT32_MAX} : time->seconds / 86'400;
    return std::in_range<std::int32_t>(days) ? std::optional(value::date(static_cast<std::int32_t>(days)))
                                             : std::nullopt;
  }
  const auto count = time->infinity != 0 ? time->infinity * INT64_MAX : time->count(logical.fraction_digits);
  if (!count) return std::nullopt;
  return type.name() == connect::timestamp_name ? value::timestamp(*count) : value(*count);
}

template <typename Float>
std::optional<value> convert_float(const value& json) {
  const bool is_special = json == value("NaN") || json == value("Infinity") || json == value("-Infinity");
  const auto number = connect::detail::parse<Float>(is_special ? std::string(json.text()) : data::to_json(json));
  return number ? std::optional(value(*number)) : std::nullopt;
}

std::optional<value> convert(const connect::schema& type, const value& json);

/// Only a map with text as keys is an object.
std::optional<value> convert_map(const connect::schema& type, const value& json) {
  const bool is_object = json.kind() == value_kind::map;
  if (!is_object && json.kind() != value_kind::array) return std::nullopt;
  std::vector<value::entry> entries;
  for (std::size_t i = 0; i < (is_object ? json.map_size() : json.items().size()); ++i) {
    const auto key = convert(type.keys(), is_object ? json.map_key(i) : json.items()[i]["key"]);
    const auto item = convert(type.items(), is_object ? json.map_value(i) : json.items()[i]["value"]);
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
    auto item = is_list ? convert(type.items(), json.items()[i]) : convert(type.field_type(i), json.map_value(i));
    if (!item) return std::nullopt;
    items[i] = *std::move(item);
  }
  return is_list ? value::array(items) : value::structure(type, items);
}

/// Nothing if the type doesn't hold the value exactly.
std::optional<value> convert(const connect::schema& type, const value& json) {
  if (json.is_null()) return json;
  const data::logical_kind logical = data::logical_type_of(type).kind;
  if (logical == data::logical_kind::json) return value(data::to_json(json));
  if (logical == data::logical_kind::decimal) {
    const auto number = connect::parse_decimal(data::to_json(json), type.scale());
    return number ? std::optional(*number) : std::nullopt;
  }
  if (logical != data::logical_kind::none) return convert_time(type, json);
  const auto if_kind = [&](value_kind kind) { return json.kind() == kind ? std::optional(json) : std::nullopt; };
  switch (type.type()) {
    case schema_type::boolean:
      return if_kind(value_kind::boolean);
    case schema_type::int32:
      if (json.kind() != value_kind::int64 || !std::in_range<std::int32_t>(json.integer())) return std::nullopt;
      return value(static_cast<std::int32_t>(json.integer()));
    case schema_type::int64:
      return if_kind(value_kind::int64);
    case schema_type::float32:
      return convert_float<float>(json);
    case schema_type::float64:
      return convert_float<double>(json);
    case schema_type::string:
      return if_kind(value_kind::string);
    case schema_type::bytes: {
      const auto bytes = json.kind() == value_kind::string ? data::from_base64(json.text()) : std::nullopt;
      return bytes ? std::optional(value::bytes(as_bytes(*bytes))) : std::nullopt;
    }
    case schema_type::map:
      return convert_map(type, json);
    default:
      return convert_items(type, json);
  }
}

}  // namespace view_json

std::string write_view_header(const view_types& from) {
  return data::to_json(connect::value::map(
      {{"name", from.name}, {"key", view_json::describe(from.key)}, {"value", view_json::describe(from.value)}}));
}

std::optional<view_types> read_view_header(std::string_view text) {
  const auto json = data::parse_json(text);
  if (!json || (*json)["value"].map_size() == 0) return std::nullopt;
  view_types out{.name = std::string((*json)["name"].text()),
                 .key = view_json::parse_type((*json)["key"]),
                 .value = view_json::parse_type((*json)["value"])};
  if (!out.value || (!out.key && !(*json)["key"].is_null())) return std::nullopt;
  return out;
}

void apply_view_types(const record_view& record, bool is_key, connect::typed_value& json) {
  const auto header = find_view_header(record.headers);
  if (!header) return;
  // Readers recognise a schema by its address, so equal headers must give the same object.
  thread_local std::string last_header;
  thread_local std::optional<view_types> last_types;
  if (*header != last_header) last_types = read_view_header(last_header = *header);
  if (!last_types) return;
  const connect::schema& type = is_key ? last_types->key : last_types->value;
  if (!type) return;
  if (auto typed = view_json::convert(type, json.value)) json = {type, *std::move(typed)};
}

}  // namespace moldau::records
