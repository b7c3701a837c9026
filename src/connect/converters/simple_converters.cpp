#include "connect/converters/simple_converters.hpp"

#include <array>
#include <bit>
#include <type_traits>

#include "connect/converters/checked_settings.hpp"
#include "connect/data/guess.hpp"
#include "core/values/java_text.hpp"
#include "core/values/numbers.hpp"
#include "core/values/unicode.hpp"
#include "moldau/connect/connector.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::connect {
namespace {

constexpr std::size_t width_of(value_kind kind) {
  switch (kind) {
    case value_kind::boolean:
      return 1;
    case value_kind::int16:
      return 2;
    case value_kind::int32:
    case value_kind::float32:
      return 4;
    default:
      return 8;
  }
}

/// A header gets a type only if that is written as the same text: "1.10" must not become 1.1.
typed_value read_header(std::string_view text) {
  const auto keeps_text = [&](const value& of) { return !of.is_null() && plain_text(of) == text; };
  typed_value guessed = guess(text);
  if (keeps_text(guessed.value)) return guessed;
  const value_kind kind = guessed.value.kind();
  if ((kind >= value_kind::int8 && kind <= value_kind::float64) || kind == value_kind::decimal) {
    for (const schema_type type : {schema_type::float32, schema_type::float64}) {
      if (const auto number = values::parse_number(text, type); number && keeps_text(*number))
        return {schema::of(type), *number};
    }
    if (const auto number = parse_decimal(text); number && keeps_text(*number)) {
      return {schema::decimal(number->scale()), *number};
    }
  }
  return {schema::string(), text};
}

}  // namespace

config_definition string_converter::definition() {
  return {{.name = "converter.encoding",
           .default_value = "UTF-8",
           .importance = importance::high,
           .doc = "The encoding of the topic's text.",
           .width = width::medium,
           .display_name = "Encoding",
           .choices = {"UTF-8", "UTF8", "ISO-8859-1", "US-ASCII"},
           .ignores_case = true}};
}
result<void> string_converter::configure(const settings& with, bool) {
  MOLDAU_TRY(check_settings(definition(), with));
  const std::string_view encoding = detail::trim(with.text("converter.encoding"));
  is_latin1_ = detail::equals_without_case(encoding, "ISO-8859-1");
  is_ascii_ = detail::equals_without_case(encoding, "US-ASCII");
  return {};
}
result<std::optional<bytes_view>> string_converter::lend(const schema&, const value& in) {
  if (in.is_null()) return std::nullopt;
  if (in.kind() == value_kind::string && !is_latin1_ && !is_ascii_) return in.bytes();
  text_ = values::java_text(in);
  if (is_ascii_ && ascii_length(text_) < text_.size()) return bad_data("the text has a character that US-ASCII lacks");
  if (is_latin1_) {
    auto latin1 = values::utf8_to_latin1(text_);
    if (!latin1) return bad_data("the text has a character that ISO-8859-1 lacks");
    text_ = *std::move(latin1);
  }
  return as_bytes(text_);
}
result<typed_value> string_converter::from_bytes(std::string_view, std::optional<bytes_view> in) {
  static const schema type = schema::string().optional();
  if (!in) return typed_value{type, {}};
  if (is_ascii_ && ascii_length(as_text(*in)) < in->size()) return bad_data("the message isn't US-ASCII");
  return typed_value{type, is_latin1_ ? value(values::latin1_to_utf8(as_text(*in))) : value(as_text(*in))};
}

result<std::optional<bytes_view>> bytes_converter::lend(const schema& type, const value& in) {
  if (type && type.type() != schema_type::bytes) return bad_data("ByteArrayConverter takes bytes only");
  if (in.is_null()) return std::nullopt;
  if (in.kind() != value_kind::bytes) return bad_data("ByteArrayConverter takes bytes only");
  return in.bytes();
}
result<typed_value> bytes_converter::from_bytes(std::string_view, std::optional<bytes_view> in) {
  static const schema type = schema::bytes().optional();
  return typed_value{type, in ? value::bytes(*in) : value()};
}

template <value_kind Kind>
result<std::optional<bytes_view>> number_converter<Kind>::lend(const schema&, const value& in) {
  if (in.is_null()) return std::nullopt;
  if (in.kind() != Kind) return bad_data("the converter is for another type than this value has");
  std::uint64_t bits = static_cast<std::uint64_t>(in.integer());
  if constexpr (Kind == value_kind::float32) bits = std::bit_cast<std::uint32_t>(static_cast<float>(in.number()));
  if constexpr (Kind == value_kind::float64) bits = std::bit_cast<std::uint64_t>(in.number());
  for (std::size_t i = width_of(Kind); i-- > 0; bits >>= 8U) bytes_[i] = static_cast<std::byte>(bits);
  return bytes_view(bytes_).first(width_of(Kind));
}
template <value_kind Kind>
result<typed_value> number_converter<Kind>::from_bytes(std::string_view, std::optional<bytes_view> in) {
  static const schema type = schema::of(static_cast<schema_type>(Kind)).optional();
  if (!in) return typed_value{type, {}};
  if (in->size() != width_of(Kind)) {
    return bad_data("a value has " + std::to_string(in->size()) + " bytes where there should be " +
                    std::to_string(width_of(Kind)));
  }
  std::uint64_t bits = 0;
  for (const std::byte one : *in) bits = (bits << 8U) | std::to_integer<std::uint64_t>(one);
  if (Kind == value_kind::boolean && bits > 1) return bad_data("a boolean's byte must be 0 or 1");
  if constexpr (Kind == value_kind::boolean) return typed_value{type, bits != 0};
  if constexpr (Kind == value_kind::int16) return typed_value{type, static_cast<std::int16_t>(bits)};
  if constexpr (Kind == value_kind::int32) return typed_value{type, static_cast<std::int32_t>(bits)};
  if constexpr (Kind == value_kind::int64) return typed_value{type, static_cast<std::int64_t>(bits)};
  if constexpr (Kind == value_kind::float32) {
    return typed_value{type, std::bit_cast<float>(static_cast<std::uint32_t>(bits))};
  }
  return typed_value{type, std::bit_cast<double>(bits)};
}

template class number_converter<value_kind::boolean>;
template class number_converter<value_kind::int16>;
template class number_converter<value_kind::int32>;
template class number_converter<value_kind::int64>;
template class number_converter<value_kind::float32>;
template class number_converter<value_kind::float64>;

result<std::optional<shared_bytes>> header_converter::to_bytes(std::string_view, const schema&, const value& in) {
  if (in.is_null()) return std::nullopt;
  return shared_bytes::copy_of(as_bytes(plain_text(in)));
}
result<typed_value> header_converter::from_bytes(std::string_view, std::optional<bytes_view> in) {
  if (!in) return typed_value{};
  return read_header(as_text(*in));
}

}  // namespace moldau::connect
