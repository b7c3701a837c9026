#pragma once

#include <boost/locale/utf.hpp>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>

/// Converts between UTF-8, UTF-16 and Latin-1; `moldau/connect/utf8.hpp` validates. Header-only, so that the installed
/// libraries can use it without linking the rest of this folder.
namespace moldau::values {

/// Appends a code point of up to U+10FFFF. A surrogate takes three bytes, as in Java's modified UTF-8.
inline void append_utf8(std::string& to, char32_t code) {
  boost::locale::utf::utf_traits<char>::encode(code, std::back_inserter(to));
}

/// Decodes one valid UTF-8 sequence. Any single byte stands for itself.
[[nodiscard]] inline char32_t code_point(std::string_view sequence) {
  if (sequence.size() == 1) return static_cast<unsigned char>(sequence.front());
  const char* first = sequence.data();
  return boost::locale::utf::utf_traits<char>::decode_valid(first);
}

/// One code unit, or a pair of surrogates.
[[nodiscard]] inline std::u16string to_utf16(char32_t code) {
  std::u16string out;
  boost::locale::utf::utf_traits<char16_t>::encode(code, std::back_inserter(out));
  return out;
}

[[nodiscard]] inline std::string latin1_to_utf8(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  for (const char one : text) append_utf8(out, static_cast<unsigned char>(one));
  return out;
}

/// Nothing if the text isn't UTF-8, or has a character that Latin-1 lacks.
[[nodiscard]] inline std::optional<std::string> utf8_to_latin1(std::string_view text) {
  std::string out;
  for (auto at = text.begin(); at != text.end();) {
    // Boost's codes for invalid input are above U+10FFFF.
    const char32_t code = boost::locale::utf::utf_traits<char>::decode(at, text.end());
    if (code > 0xff) return std::nullopt;
    out.push_back(static_cast<char>(code));
  }
  return out;
}

}  // namespace moldau::values
