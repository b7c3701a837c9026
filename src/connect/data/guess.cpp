#include "connect/data/guess.hpp"

#include <algorithm>
#include <cmath>
#include <limits>
#include <optional>

#include "connect/data/date_format.hpp"
#include "core/values/base64.hpp"
#include "core/values/calendar.hpp"
#include "core/values/java_text.hpp"
#include "core/values/json.hpp"
#include "core/values/numbers.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connect {
namespace {

std::string nested_text(const value& of) {
  if (of.is_null()) return "null";
  if (of.kind() == value_kind::bytes) return '"' + plain_text(of) + '"';
  if (of.kind() != value_kind::string) return plain_text(of);
  std::string out = "\"";
  for (const char one : of.text()) {
    if (one == '"' || one == '\\') out.push_back('\\');
    out.push_back(one);
  }
  return out + "\"";
}

const date_format& iso_format(value_kind kind) {
  static const date_format date = date_format::compile("yyyy-MM-dd").value();
  static const date_format time = date_format::compile("HH:mm:ss.SSS'Z'").value();
  static const date_format timestamp = date_format::compile("yyyy-MM-dd'T'HH:mm:ss.SSS'Z'").value();
  return kind == value_kind::date ? date : kind == value_kind::time ? time : timestamp;
}

/// Java chooses the form by the value, not by its type. It also prints a time before 1970 without its date; we don't.
std::string iso_text(const value& date) {
  const std::int64_t ms = date.integer() * (date.kind() == value_kind::date ? values::ms_per_day : 1);
  if (ms >= 0 && ms < values::ms_per_day) return iso_format(value_kind::time).format(ms);
  return iso_format(ms % values::ms_per_day == 0 ? value_kind::date : value_kind::timestamp).format(ms);
}

std::optional<typed_value> guess_time(std::string_view text) {
  if (text.size() != 10 && text.size() != 13 && text.size() != 24) return std::nullopt;
  const value_kind kind = text.size() == 10   ? value_kind::date
                          : text.size() == 13 ? value_kind::time
                                              : value_kind::timestamp;
  const auto ms = iso_format(kind).parse(text, 0);
  // "2020-13-45" is no date.
  if (!ms || iso_format(kind).format(*ms) != text) return std::nullopt;
  if (kind == value_kind::timestamp) return typed_value{schema::timestamp(), value::timestamp(*ms)};
  if (kind == value_kind::time) return typed_value{schema::time(), value::time(static_cast<std::int32_t>(*ms))};
  return typed_value{schema::date(), value::date(static_cast<std::int32_t>(*ms / values::ms_per_day))};
}

/// The number in digits, without zeros after the last other digit of its fraction.
std::string shortest_digits(const value& number) {
  const auto exact = parse_decimal(values::java_text(number));
  std::string text = exact ? decimal_text(*exact) : std::string();
  while (text.contains('.') && (text.ends_with('0') || text.ends_with('.'))) text.pop_back();
  return text;
}

/// Nothing if the type would change the number.
std::optional<value> convert_exactly(const value& number, schema_type to) {
  const auto converted = values::parse_number(shortest_digits(number), to);
  if (!converted || shortest_digits(*converted) != shortest_digits(number)) return std::nullopt;
  return *converted;
}

typed_value smallest(std::int64_t number) {
  const auto fits = [&](auto type) {
    return number >= std::numeric_limits<decltype(type)>::min() && number <= std::numeric_limits<decltype(type)>::max();
  };
  if (fits(std::int8_t{})) return {schema::int8(), static_cast<std::int8_t>(number)};
  if (fits(std::int16_t{})) return {schema::int16(), static_cast<std::int16_t>(number)};
  if (fits(std::int32_t{})) return {schema::int32(), static_cast<std::int32_t>(number)};
  return {schema::int64(), number};
}

/// The narrowest type that keeps a decimal's digits.
typed_value narrowest(const value& decimal) {
  if (values::has_fraction(decimal)) {
    for (const schema_type type : {schema_type::float32, schema_type::float64}) {
      if (auto number = convert_exactly(decimal, type)) return {schema::of(type), *std::move(number)};
    }
  } else if (const auto whole = values::convert_number(decimal, schema_type::int64)) {
    return smallest(whole->integer());
  }
  return {schema::decimal(decimal.scale()), decimal};
}

/// The narrowest type that holds both; none if there is none.
schema common_type(const schema& a, const schema& b) {
  if (!a || !b) return {};
  if (a == b) return a;
  const bool are_numbers = a.name().empty() && b.name().empty() && a.type() >= schema_type::int8 &&
                           a.type() <= schema_type::float64 && b.type() >= schema_type::int8 &&
                           b.type() <= schema_type::float64;
  return are_numbers ? schema::of(std::max(a.type(), b.type())) : schema();
}

std::optional<value> widened(const typed_value& part, const schema& to) {
  return part.schema == to ? part.value : convert_exactly(part.value, to.type());
}

/// What JSON gave, with every part as narrow as text by itself would be; nothing if parts have no common type.
std::optional<typed_value> narrowed(const value& of) {
  if (of.kind() == value_kind::int64) return smallest(of.integer());
  if (of.kind() == value_kind::decimal) return narrowest(of);
  if (of.kind() == value_kind::float64) return typed_value{schema::float64(), of};
  if (of.kind() == value_kind::boolean) return typed_value{schema::boolean(), of};
  if (of.kind() == value_kind::string) return typed_value{schema::string(), of};
  if (of.is_null()) return std::nullopt;
  schema type;
  std::vector<typed_value> parts;
  const std::size_t count = of.kind() == value_kind::map ? of.map_size() : of.items().size();
  for (std::size_t i = 0; i < count; ++i) {
    auto part = narrowed(of.kind() == value_kind::map ? of.map_value(i) : of.items()[i]);
    if (!part) return std::nullopt;
    type = i == 0 ? part->schema : common_type(type, part->schema);
    if (!type) return std::nullopt;
    parts.push_back(*std::move(part));
  }
  std::vector<value> items;
  for (const typed_value& part : parts) {
    auto item = widened(part, type);
    if (!item) return std::nullopt;
    items.push_back(*std::move(item));
  }
  if (of.kind() == value_kind::array) return typed_value{type ? schema::array(type) : schema(), value::array(items)};
  std::vector<value::entry> entries;
  entries.reserve(count);
  for (std::size_t i = 0; i < count; ++i) entries.emplace_back(of.map_key(i), items[i]);
  return typed_value{type ? schema::map(schema::string(), type) : schema(), value::map(entries)};
}

}  // namespace

std::string plain_text(const value& of) {
  switch (of.kind()) {
    case value_kind::bytes:
      return values::to_base64(of.bytes());
    case value_kind::date:
    case value_kind::time:
    case value_kind::timestamp:
      return iso_text(of);
    case value_kind::array: {
      std::string out = "[";
      for (const value& one : of.items()) out += (out.size() > 1 ? "," : "") + nested_text(one);
      return out + "]";
    }
    case value_kind::map: {
      std::string out = "{";
      for (std::size_t i = 0; i < of.map_size(); ++i) {
        out += (i > 0 ? "," : "") + nested_text(of.map_key(i)) + ":" + nested_text(of.map_value(i));
      }
      return out + "}";
    }
    case value_kind::structure: {
      std::string out = "{";
      for (std::size_t i = 0; i < of.items().size(); ++i) {
        const value field =
            of.items()[i].is_null() ? of.type().field_type(i).default_value().value_or(value()) : of.items()[i];
        out += (i > 0 ? "," : "") + nested_text(value(of.type().field_name(i))) + ":" + nested_text(field);
      }
      return out + "}";
    }
    case value_kind::float64:
      // Not the number's JSON text: headers and `Cast` give Kafka's results.
      return values::java_double(of.number());
    default:
      return values::java_text(of);
  }
}

typed_value guess(std::string_view text) {
  if (text == "null") return {};
  if (text == "true" || text == "false") return {schema::boolean(), text == "true"};
  if (auto time = guess_time(text)) return *std::move(time);
  // Only JSON's numbers count: "007" and " 5" would lose characters.
  if (text.find_first_of("[{-0123456789") == 0 && text.find_last_of("]}0123456789") == text.size() - 1) {
    if (const auto json = values::parse_json(text, values::json_fractions::decimal)) {
      if (auto found = narrowed(*json)) return *std::move(found);
    }
  }
  return {schema::string(), text};
}

schema schema_of_value(const value& of) {
  switch (of.kind()) {
    case value_kind::null:
    case value_kind::schema:
      return {};
    case value_kind::decimal:
      return schema::decimal(of.scale());
    case value_kind::date:
      return schema::date();
    case value_kind::time:
      return schema::time();
    case value_kind::timestamp:
      return schema::timestamp();
    case value_kind::structure:
      return of.type();
    case value_kind::array: {
      schema items;
      for (const value& one : of.items()) {
        const schema type = schema_of_value(one);
        if (!type || (items && items != type)) return {};
        items = type;
      }
      return items ? schema::array(items) : schema();
    }
    case value_kind::map: {
      schema keys;
      schema items;
      for (std::size_t i = 0; i < of.map_size(); ++i) {
        const schema key = schema_of_value(of.map_key(i));
        const schema item = schema_of_value(of.map_value(i));
        if (!key || !item || (keys && (keys != key || items != item))) return {};
        keys = key;
        items = item;
      }
      return keys ? schema::map(keys, items) : schema();
    }
    default:
      return schema::of(static_cast<schema_type>(of.kind()));
  }
}

}  // namespace moldau::connect
