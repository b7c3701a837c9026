#include "sql/serve/query/tokens.hpp"

#include <algorithm>
#include <charconv>

#include "sql/query/names.hpp"

namespace moldau::serve {
namespace {

constexpr std::size_t no_end = std::string_view::npos;

bool is_digit(char letter) {
  return letter >= '0' && letter <= '9';
}

bool begins_word(char letter) {
  return ((letter | 0x20) >= 'a' && (letter | 0x20) <= 'z') || letter == '_' ||
         static_cast<unsigned char>(letter) > 127;
}

/// The offset after the closing quote.
std::size_t find_quote_end(std::string_view text, std::size_t start, bool has_escapes) {
  for (std::size_t at = start + 1; at < text.size(); ++at) {
    if (has_escapes && text[at] == '\\') {
      ++at;
    } else if (text[at] == text[start]) {
      if (at + 1 == text.size() || text[at + 1] != text[start]) return at + 1;
      ++at;
    }
  }
  return no_end;
}

std::size_t find_comment_end(std::string_view text) {
  std::size_t depth = 0;
  for (std::size_t at = 0; at + 1 < text.size(); ++at) {
    if (text.substr(at, 2) == "/*") {
      ++depth;
      ++at;
    } else if (text.substr(at, 2) == "*/") {
      if (--depth == 0) return at + 2;
      ++at;
    }
  }
  return no_end;
}

template <typename Test>
std::size_t skip_while(std::string_view text, std::size_t at, const Test& test) {
  while (at < text.size() && test(text[at])) ++at;
  return at;
}

/// The kind and the size of the first token.
std::pair<token_kind, std::size_t> measure_token(std::string_view text) {
  using enum token_kind;
  const char first = text[0];
  const char second = text.size() > 1 ? text[1] : '\0';
  const auto in_tag = [](char letter) { return begins_word(letter) || is_digit(letter); };
  if ((first == 'e' || first == 'E') && second == '\'') return {other_string, find_quote_end(text, 1, true)};
  if (begins_word(first))
    return {word, skip_while(text, 1, [&](char letter) { return in_tag(letter) || letter == '$'; })};
  if (is_digit(first))
    return {number, skip_while(text, 1, [&](char letter) { return in_tag(letter) || letter == '.'; })};
  if (first == '\'' || first == '"') {
    const std::size_t end = find_quote_end(text, 0, false);
    return {end == no_end ? other_string : first == '"' ? quoted_name : string, end};
  }
  if (first == '$' && is_digit(second)) return {parameter, skip_while(text, 1, is_digit)};
  if (const std::size_t tag = first == '$' ? skip_while(text, 1, in_tag) : no_end;
      tag < text.size() && text[tag] == '$') {
    const std::size_t end = text.find(text.substr(0, tag + 1), tag + 1);
    return {other_string, end == no_end ? end : end + tag + 1};
  }
  return {symbol, first == ':' && second == ':' ? 2 : 1};
}

}  // namespace

bool equals_folded(std::string_view a, std::string_view b) {
  const auto fold = [](char letter) { return letter >= 'A' && letter <= 'Z' ? letter + ('a' - 'A') : letter; };
  return std::ranges::equal(a, b, {}, fold, fold);
}

bool has_unicode_space(std::string_view text) {
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (static_cast<unsigned char>(text[at]) < 0xc2) continue;
    const std::string_view next = text.substr(at, 3);
    if (next.starts_with("\u00a0") || (next >= "\u2000" && next <= "\u200f") || next == "\u202f" || next == "\u205f" ||
        next == "\u2060" || next == "\u3000" || next == "\ufeff")
      return true;
  }
  return false;
}

bool token::is(std::string_view expected) const {
  return (kind == token_kind::word || kind == token_kind::symbol) && equals_folded(text, expected);
}

std::string token::content() const {
  if (kind != token_kind::string && kind != token_kind::quoted_name) return sql::fold_case(text);
  std::string out;
  for (std::size_t at = 1; at + 1 < text.size(); at += text[at] == text[0] ? 2 : 1) out += text[at];
  return out;
}

std::size_t token::parameter_number() const {
  std::size_t number = 0;
  if (kind == token_kind::parameter) std::from_chars(text.data() + 1, text.data() + text.size(), number);
  return number <= parameters_max ? number : 0;
}

void split_tokens(std::string_view text, std::vector<token>& to) {
  to.clear();
  while (!text.empty()) {
    std::size_t size = 1;
    if (text[0] == '-' && text.starts_with("--")) {
      size = text.find_first_of("\r\n");
    } else if (text[0] == '/' && text.starts_with("/*")) {
      size = find_comment_end(text);
      if (size == no_end) to.push_back({token_kind::other_string, text});
    } else if (text[0] != ' ' && (text[0] < '\t' || text[0] > '\r')) {
      const auto [kind, measured] = measure_token(text);
      size = measured;
      to.push_back({kind, text.substr(0, size)});
    }
    text.remove_prefix(std::min(size, text.size()));
  }
}

}  // namespace moldau::serve
