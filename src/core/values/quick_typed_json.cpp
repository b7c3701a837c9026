#include "core/values/quick_typed_json.hpp"

#include <charconv>
#include <cstdint>
#include <span>
#include <utility>

#include "core/values/base64.hpp"

namespace moldau::values {

using connect::schema;
using connect::value;
using connect::value_kind;

value_kind kind_of(const schema& type) {
  const std::string_view name = type.name();
  if (name.starts_with("org.apache.kafka.connect.data.")) {
    if (name == connect::decimal_name) return value_kind::decimal;
    if (name == connect::date_name) return value_kind::date;
    if (name == connect::time_name) return value_kind::time;
    if (name == connect::timestamp_name) return value_kind::timestamp;
  }
  return static_cast<value_kind>(type.type());
}

std::optional<value> quick_typed_json::read(const schema& type, std::string_view text) {
  in_ = json_cursor(text);
  fields_.clear();
  if (!read_into_fields(type) || !in_.rest().empty()) return std::nullopt;
  value out = std::move(fields_.back());
  fields_.clear();
  return out;
}

bool quick_typed_json::read_into_fields(const schema& type) {
  if (in_.rest().starts_with('n')) return read_null(type);
  const value_kind kind = kind_of(type);
  switch (kind) {
    case value_kind::boolean:
      fields_.emplace_back(in_.rest().starts_with('t'));
      return in_.take_text("true") || in_.take_text("false");
    case value_kind::int8:
    case value_kind::int16:
    case value_kind::int32:
    case value_kind::int64:
    case value_kind::date:
    case value_kind::time:
    case value_kind::timestamp:
      return read_number(kind);
    case value_kind::float32:
    case value_kind::float64:
      return read_fraction(kind);
    case value_kind::string:
    case value_kind::bytes:
    case value_kind::decimal:
      return read_text(kind, type);
    case value_kind::structure:
      return read_structure(type);
    default:
      return false;
  }
}

bool quick_typed_json::read_null(const schema& type) {
  // A default may take its place.
  if (!type.is_optional() || type.raw()->has_default != 0) return false;
  fields_.emplace_back();
  return in_.take_text("null");
}

bool quick_typed_json::read_number(value_kind kind) {
  json_number token;
  if (!in_.take_number(token) || !token.is_whole()) return false;
  std::int64_t number = 0;
  if (token.is_short_integer()) {
    number = token.short_integer();
  } else if (std::from_chars(token.text.data(), token.text.data() + token.text.size(), number).ec != std::errc()) {
    return false;
  }
  switch (kind) {
    case value_kind::int64:
      fields_.emplace_back(number);
      return true;
    case value_kind::timestamp:
      fields_.push_back(value::timestamp(number));
      return true;
    default:
      break;
  }
  if (!std::in_range<std::int32_t>(number)) return false;
  const auto narrow = static_cast<std::int32_t>(number);
  if (kind == value_kind::int32) {
    fields_.emplace_back(narrow);
  } else if (kind == value_kind::date) {
    fields_.push_back(value::date(narrow));
  } else if (kind == value_kind::time) {
    fields_.push_back(value::time(narrow));
  } else if (kind == value_kind::int16 && std::in_range<std::int16_t>(narrow)) {
    fields_.emplace_back(static_cast<std::int16_t>(narrow));
  } else if (kind == value_kind::int8 && std::in_range<std::int8_t>(narrow)) {
    fields_.emplace_back(static_cast<std::int8_t>(narrow));
  } else {
    return false;
  }
  return true;
}

bool quick_typed_json::read_fraction(value_kind kind) {
  json_number token;
  if (!in_.take_number(token)) return false;
  if (kind == value_kind::float64 && token.is_short_float() && token.digits != 0) {
    fields_.emplace_back(token.short_float());
    return true;
  }
  const std::string_view text = token.text;
  const auto read_as = [&](auto number) {
    // The ordinary reader takes "-0" for the integer 0, and limits a number's length and exponent.
    const auto [end, failed] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (text.size() > 32 || failed != std::errc() || (number == 0 && text != "0.0")) return false;
    fields_.emplace_back(number);
    return true;
  };
  return kind == value_kind::float32 ? read_as(0.0F) : read_as(0.0);
}

bool quick_typed_json::read_text(value_kind kind, const schema& type) {
  json_string token;
  if (!in_.take_string(token) || token.has_escapes) return false;
  const std::string_view text = token.content;
  if (kind == value_kind::string) {
    fields_.emplace_back(text);
    return true;
  }
  const auto bytes = from_base64(text);
  if (!bytes || (kind == value_kind::decimal && bytes->empty())) return false;
  fields_.push_back(kind == value_kind::bytes ? value::bytes(as_bytes(*bytes))
                                              : value::decimal(as_bytes(*bytes), type.scale()));
  return true;
}

bool quick_typed_json::read_structure(const schema& type) {
  const std::size_t first = fields_.size();
  if (!in_.take_adjacent('{')) return false;
  for (std::size_t i = 0; i < type.field_count(); ++i) {
    if (i > 0 && !in_.take_adjacent(',')) return false;
    json_string name;
    if (!in_.take_string(name) || name.has_escapes || name.content != type.field_name(i)) return false;
    if (!in_.take_adjacent(':') || !read_into_fields(type.field_type(i))) return false;
  }
  if (!in_.take_adjacent('}')) return false;
  value made = value::structure(type, std::span(fields_).subspan(first));
  fields_.resize(first);
  fields_.push_back(std::move(made));
  return true;
}

}  // namespace moldau::values
