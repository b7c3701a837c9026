#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

/// SQL's tokens, by the rules that PostgreSQL and DuckDB share. A lookup can't afford DuckDB's own tokenizer.
namespace moldau::serve {

enum class token_kind : std::uint8_t {
  word,
  /// In double quotes.
  quoted_name,
  /// In single quotes, without backslash escapes.
  string,
  /// `E'...'` and `$tag$...$tag$`, and a string, name or comment without an end.
  other_string,
  number,
  /// `$1`
  parameter,
  /// `::`, or any single character.
  symbol,
};

struct token {
  token_kind kind = token_kind::symbol;
  std::string_view text = {};

  /// Whether it is this symbol, or this word in any case. `expected` is in lower case.
  [[nodiscard]] bool is(std::string_view expected) const;
  [[nodiscard]] bool is_name() const { return kind == token_kind::word || kind == token_kind::quoted_name; }
  /// A word in lower case, or the content of a name or string.
  [[nodiscard]] std::string content() const;
  /// 1 for `$1`, and 0 if it is no parameter or too high a one.
  [[nodiscard]] std::size_t parameter_number() const;
};

inline constexpr std::size_t parameters_max = 65'535;

[[nodiscard]] bool equals_folded(std::string_view a, std::string_view b);

/// DuckDB turns these into plain spaces before it parses, with a scanner that mistakes some strings for code.
[[nodiscard]] bool has_unicode_space(std::string_view text);

/// Replaces the content of `to`. It leaves out comments.
void split_tokens(std::string_view text, std::vector<token>& to);

}  // namespace moldau::serve
