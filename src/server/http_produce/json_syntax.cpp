#include "server/http_produce/json_syntax.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstdint>

#include "core/values/json_cursor.hpp"
#include "core/values/unicode.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::http_produce {
namespace {

constexpr std::string_view escape_letters = "\"\\bfnrt/";
constexpr std::string_view escaped_bytes = "\"\\\b\f\n\r\t/";
constexpr std::size_t code_unit_digits = 4;

/// Jackson escapes control characters and surrogates, and writes other characters in UTF-8.
void append_code_unit(std::string& to, std::uint32_t unit) {
  const std::size_t known =
      unit < 0x80 && unit != '/' ? escaped_bytes.find(static_cast<char>(unit)) : std::string::npos;
  if (known != std::string::npos) {
    to += {'\\', escape_letters[known]};
  } else if (unit < ' ' || (unit >= 0xD800 && unit <= 0xDFFF)) {
    to += fmt::format("\\u{:04X}", unit);
  } else {
    values::append_utf8(to, unit);
  }
}

}  // namespace

std::optional<std::size_t> find_json_error(std::string_view text) {
  values::json_cursor in(text);
  if (!in.take_value().empty() && in.is_at_end()) return std::nullopt;
  return text.size() - in.rest().size();
}

std::string with_proxy_escapes(std::string_view json) {
  std::string out;
  while (!json.empty()) {
    std::size_t length = std::max<std::size_t>(connect::utf8_length(json), 1);
    if (json.starts_with("\\u")) {
      const std::string_view digits = json.substr(2, code_unit_digits);
      std::uint32_t unit = 0;
      std::from_chars(digits.data(), digits.data() + digits.size(), unit, 16);
      append_code_unit(out, unit);
      length = 2 + code_unit_digits;
    } else if (json.starts_with('\\')) {
      append_code_unit(out, static_cast<unsigned char>(escaped_bytes.at(escape_letters.find(json.at(1)))));
      length = 2;
    } else if (length == 4) {
      for (const char16_t unit : values::to_utf16(values::code_point(json.substr(0, length))))
        append_code_unit(out, unit);
    } else {
      out += json.substr(0, length);
    }
    json = json.substr(length);
  }
  return out;
}

}  // namespace moldau::http_produce
