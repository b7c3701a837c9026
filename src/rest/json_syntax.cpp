#include "rest/json_syntax.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstdint>

#include "moldau/connect/utf8.hpp"

namespace moldau::rest {
namespace {

constexpr std::string_view escape_letters = "\"\\bfnrt/";
constexpr std::string_view escaped_bytes = "\"\\\b\f\n\r\t/";
constexpr std::size_t code_unit_digits = 4;

std::optional<std::uint32_t> read_code_unit(std::string_view text) {
  std::uint32_t out = 0;
  if (text.size() < code_unit_digits) return std::nullopt;
  const char* const end = text.data() + code_unit_digits;
  return std::from_chars(text.data(), end, out, 16).ptr == end ? std::optional(out) : std::nullopt;
}

/// Each function consumes its token, or stops at the first wrong byte.
struct json_cursor {
  std::string_view rest;

  bool take(std::string_view word) {
    if (!rest.starts_with(word)) return false;
    rest.remove_prefix(word.size());
    return true;
  }
  bool take_run(std::string_view letters) {
    const std::size_t count = std::min(rest.find_first_not_of(letters), rest.size());
    rest.remove_prefix(count);
    return count > 0;
  }
  void skip_blanks() { take_run(" \t\r\n"); }
  bool take_token(std::string_view word) {
    skip_blanks();
    return take(word);
  }

  bool take_number() {
    constexpr std::string_view digits = "0123456789";
    take("-");
    if (!take("0") && !take_run(digits)) return false;
    if (take(".") && !take_run(digits)) return false;
    if (!take("e") && !take("E")) return true;
    if (!take("+")) take("-");
    return take_run(digits);
  }

  /// After the opening quote.
  bool take_string() {
    while (!take("\"")) {
      if (rest.empty() || static_cast<unsigned char>(rest.front()) < ' ') return false;
      std::size_t length = connect::utf8_length(rest);
      if (take("\\u")) {
        length = read_code_unit(rest) ? code_unit_digits : 0;
      } else if (take("\\")) {
        length = !rest.empty() && escape_letters.contains(rest.front()) ? 1 : 0;
      }
      if (length == 0) return false;
      rest.remove_prefix(length);
    }
    return true;
  }

  bool take_scalar() {
    if (take_token("\"")) return take_string();
    return take("true") || take("false") || take("null") || take_number();
  }

  bool take_document() {
    std::string closers;
    for (;;) {
      if (closers.ends_with('}') && !(take_token("\"") && take_string() && take_token(":"))) return false;
      if (const bool is_object = take_token("{"); is_object || take("[")) {
        const std::string_view closer = is_object ? "}" : "]";
        if (!take_token(closer)) {
          closers += closer;
          continue;
        }
      } else if (!take_scalar()) {
        return false;
      }
      while (!closers.empty() && take_token({&closers.back(), 1})) closers.pop_back();
      skip_blanks();
      if (closers.empty()) return rest.empty();
      if (!take(",")) return false;
    }
  }
};

/// Jackson escapes control characters and surrogates, and writes other characters in UTF-8.
void append_code_unit(std::string& to, std::uint32_t unit) {
  const auto add = [&](std::uint32_t byte) { to += static_cast<char>(byte); };
  const std::size_t known =
      unit < 0x80 && unit != '/' ? escaped_bytes.find(static_cast<char>(unit)) : std::string::npos;
  if (known != std::string::npos) {
    to += {'\\', escape_letters[known]};
  } else if (unit < ' ' || (unit >= 0xD800 && unit <= 0xDFFF)) {
    to += fmt::format("\\u{:04X}", unit);
  } else if (unit < 0x80) {
    add(unit);
  } else {
    if (unit >= 0x800) add(0xE0U | (unit >> 12U));
    add(unit >= 0x800 ? 0x80U | ((unit >> 6U) & 0x3FU) : 0xC0U | (unit >> 6U));
    add(0x80U | (unit & 0x3FU));
  }
}

}  // namespace

std::optional<std::size_t> find_json_error(std::string_view text) {
  json_cursor in{text};
  return in.take_document() ? std::nullopt : std::optional(text.size() - in.rest.size());
}

std::string with_proxy_escapes(std::string_view json) {
  std::string out;
  for (json_cursor in{json}; !in.rest.empty();) {
    std::size_t length = std::max<std::size_t>(connect::utf8_length(in.rest), 1);
    if (in.take("\\u")) {
      length = code_unit_digits;
      append_code_unit(out, read_code_unit(in.rest).value_or(0));
    } else if (in.take("\\")) {
      append_code_unit(out, static_cast<unsigned char>(escaped_bytes.at(escape_letters.find(in.rest.at(0)))));
    } else if (length == 4) {
      std::uint32_t point = static_cast<unsigned char>(in.rest.front()) & 0x07U;
      for (const char byte : in.rest.substr(1, 3)) point = (point << 6U) | (static_cast<unsigned char>(byte) & 0x3FU);
      append_code_unit(out, 0xD800 + ((point - 0x10000) >> 10U));
      append_code_unit(out, 0xDC00 + (point & 0x3FFU));
    } else {
      out += in.rest.substr(0, length);
    }
    in.rest = in.rest.substr(length);
  }
  return out;
}

}  // namespace moldau::rest
