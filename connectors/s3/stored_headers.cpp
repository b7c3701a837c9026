#include "stored_headers.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "core/values/base64.hpp"
#include "core/values/java_text.hpp"
#include "core/values/json.hpp"
#include "core/values/written_numbers.hpp"
#include "moldau/connect/connector.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connectors::s3 {
namespace {

using connect::schema;
using connect::value;
using connect::value_kind;

struct header_type {
  std::string_view name;
  value_kind kind;
};
constexpr header_type header_types[] = {{"bytes", value_kind::bytes},     {"int8", value_kind::int8},
                                        {"int16", value_kind::int16},     {"int32", value_kind::int32},
                                        {"float32", value_kind::float32}, {"float64", value_kind::float64},
                                        {"decimal", value_kind::decimal}, {"date", value_kind::date},
                                        {"time", value_kind::time},       {"timestamp", value_kind::timestamp}};

/// Parses the number's text, because a float32 that went through a float64 could be rounded twice.
template <typename Number>
bool read_number(const value& stored, Number& to) {
  const auto number = connect::detail::parse<Number>(values::java_text(stored));
  if (number) to = *number;
  return number.has_value();
}

template <typename Number>
std::optional<connect::header> number_header(const value& stored, schema type) {
  Number number{};
  if (!read_number(stored, number)) return std::nullopt;
  return connect::header{"", std::move(type), number};
}

/// Returns the header without its name, or nothing if its value isn't of this kind.
std::optional<connect::header> typed_header(value_kind kind, const value& item) {
  const value& stored = item["value"];
  std::int32_t small = 0;
  std::int64_t large = 0;
  switch (kind) {
    case value_kind::int8:
      return number_header<std::int8_t>(stored, schema::int8());
    case value_kind::int16:
      return number_header<std::int16_t>(stored, schema::int16());
    case value_kind::int32:
      return number_header<std::int32_t>(stored, schema::int32());
    case value_kind::float32:
      return number_header<float>(stored, schema::float32());
    case value_kind::float64:
      return number_header<double>(stored, schema::float64());
    case value_kind::date:
      if (!read_number(stored, small)) return std::nullopt;
      return connect::header{"", schema::date(), value::date(small)};
    case value_kind::time:
      if (!read_number(stored, small)) return std::nullopt;
      return connect::header{"", schema::time(), value::time(small)};
    case value_kind::timestamp:
      if (!read_number(stored, large)) return std::nullopt;
      return connect::header{"", schema::timestamp(), value::timestamp(large)};
    case value_kind::decimal: {
      if (!read_number(item["scale"], small)) return std::nullopt;
      const auto number = connect::parse_decimal(values::java_text(stored), small);
      if (!number) return std::nullopt;
      return connect::header{"", schema::decimal(small), *number};
    }
    default: {
      const auto bytes = bytes_from_json(stored);
      if (!bytes) return std::nullopt;
      return connect::header{"", schema::bytes(), *bytes};
    }
  }
}

result<connect::header> from_stored_header(const value& item, bool is_text_base64) {
  if (item["key"].kind() != value_kind::string) return connect::bad_data("a header has no key");
  const std::string name(item["key"].text());
  std::string_view type = item["type"].text();
  if (type.empty() && is_text_base64 && item["value"].kind() == value_kind::string) type = "bytes";
  if (type.empty()) return connect::header{.name = name, .value = item["value"]};
  if (type == "json") {
    MOLDAU_TRY_ASSIGN(value parsed, values::parse_record_json(item["value"].text()));
    return connect::header{.name = name, .value = std::move(parsed)};
  }
  const auto* const known = std::ranges::find(header_types, type, &header_type::name);
  auto out = known == std::end(header_types) ? std::nullopt : typed_header(known->kind, item);
  if (!out) return connect::bad_data("the header " + name + " can't be read as " + std::string(type));
  out->name = name;
  return *std::move(out);
}

}  // namespace

value to_stored_headers(std::span<const connect::header> headers) {
  std::vector<value> items;
  for (const connect::header& one : headers) {
    std::vector<value::entry> fields = {{"key", one.name}, {"value", one.value}};
    const value_kind kind = one.value.kind();
    const auto* const type = std::ranges::find(header_types, kind, &header_type::kind);
    if (type != std::end(header_types)) fields.emplace_back("type", type->name);
    if (kind == value_kind::decimal) fields.emplace_back("scale", one.value.scale());
    items.push_back(value::map(fields));
  }
  return value::array(items);
}

const schema& text_headers_schema() {
  static const schema list = schema::array(schema::structure()
                                               .field("key", schema::string())
                                               .field("value", schema::string().optional())
                                               .field("type", schema::string().optional())
                                               .field("scale", schema::int32().optional()));
  return list;
}

result<value> to_text_headers(std::span<const connect::header> headers) {
  const value stored = to_stored_headers(headers);
  std::vector<value> items;
  for (const value& one : stored.items()) {
    value text = one["value"];
    value type = one["type"];
    if (!text.is_null() && text.kind() != value_kind::string) {
      std::string json;
      MOLDAU_TRY(values::append_json(json, text, {.has_entries_as_pairs = true}));
      // Bytes, NaN and the infinities are JSON strings without escapes.
      text = json.starts_with('"') ? json.substr(1, json.size() - 2) : json;
      if (type.is_null()) type = "json";
    }
    items.push_back(value::structure(text_headers_schema().items(), {one["key"], text, type, one["scale"]}));
  }
  return value::array(items);
}

result<std::vector<connect::header>> from_stored_headers(const value& stored, bool is_text_base64) {
  if (!stored.is_null() && stored.kind() != value_kind::array) return connect::bad_data("its headers aren't a list");
  std::vector<connect::header> out;
  for (const value& item : stored.items()) {
    MOLDAU_TRY_ASSIGN(connect::header one, from_stored_header(item, is_text_base64));
    out.push_back(std::move(one));
  }
  return out;
}

result<value> bytes_from_json(const value& text) {
  const auto bytes = text.kind() == value_kind::string ? values::from_base64(text.text()) : std::nullopt;
  if (!bytes) return connect::bad_data("it isn't base64");
  return value::bytes(as_bytes(*bytes));
}

}  // namespace moldau::connectors::s3
