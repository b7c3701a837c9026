#include "core/values/json_cursor.hpp"

#include <charconv>
#include <optional>

#include "core/values/unicode.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::values {
namespace {

constexpr std::string_view short_escape_letters = "\"\\/bfnrt";
constexpr std::string_view short_escape_bytes = "\"\\/\b\f\n\r\t";
constexpr std::size_t code_unit_digits = 4;

std::optional<std::uint32_t> read_code_unit(std::string_view text) {
  std::uint32_t out = 0;
  if (text.size() < code_unit_digits) return std::nullopt;
  const char* const end = text.data() + code_unit_digits;
  return std::from_chars(text.data(), end, out, 16).ptr == end ? std::optional(out) : std::nullopt;
}

/// Takes `\uXXXX` from the front of `text`.
std::optional<std::uint32_t> take_code_unit(std::string_view& text) {
  const auto out = text.starts_with("\\u") ? read_code_unit(text.substr(2)) : std::nullopt;
  if (out) text.remove_prefix(2 + code_unit_digits);
  return out;
}

}  // namespace

bool append_unescaped_json(std::string& to, std::string_view content) {
  for (std::size_t at = content.find('\\'); at != std::string_view::npos; at = content.find('\\')) {
    to.append(content.substr(0, at));
    content.remove_prefix(at);
    const auto unit = take_code_unit(content);
    if (!unit) {
      to.push_back(short_escape_bytes.at(short_escape_letters.find(content.at(1))));
      content.remove_prefix(2);
    } else if ((*unit & 0xf800U) != 0xd800U) {
      append_utf8(to, *unit);
    } else {
      const std::uint32_t low = take_code_unit(content).value_or(0);
      if (*unit >= 0xdc00U || (low & 0xfc00U) != 0xdc00U) return false;
      append_utf8(to, 0x10000U + ((*unit & 0x3ffU) << 10U) + (low & 0x3ffU));
    }
  }
  to.append(content);
  return true;
}

bool json_cursor::take_escape_or_utf8() {
  std::size_t length = 0;
  if (take_text("\\u")) {
    if (read_code_unit(rest())) length = code_unit_digits;
  } else if (take_adjacent('\\')) {
    if (at_ != end_ && short_escape_letters.contains(*at_)) length = 1;
  } else if (at_ != end_ && static_cast<unsigned char>(*at_) >= 0x80) {
    length = connect::utf8_length(rest());
  }
  at_ += length;
  return length > 0;
}

bool json_cursor::take_scalar() {
  json_string text;
  json_number number;
  switch (peek()) {
    case '"':
      return take_string(text);
    case 't':
      return take_text("true");
    case 'f':
      return take_text("false");
    case 'n':
      return take_text("null");
    default:
      return take_number(number);
  }
}

std::string_view json_cursor::take_value(std::size_t depth_max) {
  peek();
  const char* const start = at_;
  // The closing bracket of each open array and object.
  std::string closers;
  while (true) {
    if (closers.ends_with('}') && !(peek() == '"' && take_scalar() && take(':'))) return {};
    if (const char first = peek(); first == '{' || first == '[') {
      if (closers.size() >= depth_max) return {};
      ++at_;
      if (const char closer = first == '{' ? '}' : ']'; !take(closer)) {
        closers.push_back(closer);
        continue;
      }
    } else if (!take_scalar()) {
      return {};
    }
    while (!closers.empty() && take(closers.back())) closers.pop_back();
    if (closers.empty()) return {start, at_};
    if (!take(',')) return {};
  }
}

}  // namespace moldau::values
