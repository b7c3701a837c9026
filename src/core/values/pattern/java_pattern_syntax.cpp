#include "core/values/pattern/java_pattern_syntax.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "moldau/connect/utf8.hpp"

namespace moldau::values {
namespace {

constexpr std::size_t pattern_bytes_max = 1U << 20U;
constexpr int class_depth_max = 32;

/// Names in `\p{...}` that PCRE2 doesn't know, with their meaning as the inside of a character class.
constexpr std::pair<std::string_view, std::string_view> named_classes[] = {
    {"Lower", "[:lower:]"},
    {"Upper", "[:upper:]"},
    {"ASCII", "[:ascii:]"},
    {"Alpha", "[:alpha:]"},
    {"Digit", "[:digit:]"},
    {"Alnum", "[:alnum:]"},
    {"Punct", "[:punct:]"},
    {"Graph", "[:graph:]"},
    {"Print", "[:print:]"},
    {"Blank", "[:blank:]"},
    {"Cntrl", "[:cntrl:]"},
    {"XDigit", "[:xdigit:]"},
    {"Space", "[:space:]"},
    {"IsLetter", R"(\p{L})"},
    {"IsDigit", R"(\p{Nd})"},
    {"IsPunctuation", R"(\p{P})"},
    {"IsControl", R"(\p{Cc})"},
    {"javaLowerCase", R"(\p{Lowercase})"},
    {"javaUpperCase", R"(\p{Uppercase})"},
    {"javaLetter", R"(\p{L})"},
    {"javaDigit", R"(\p{Nd})"},
    {"javaLetterOrDigit", R"(\p{L}\p{Nd})"},
};

std::unexpected<error> syntax_error(std::string why) {
  return fail(errc::invalid_argument, std::move(why));
}

bool is_ascii_digit(char c) {
  return c >= '0' && c <= '9';
}
bool is_ascii_letter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}
std::string code_point_text(char32_t code) {
  return fmt::format("\\x{{{:x}}}", static_cast<std::uint32_t>(code));
}
/// The result is a group, so that `union_of` doesn't merge it with other classes.
std::string complement_of(std::string_view set) {
  if (set.starts_with('[')) return fmt::format("(?:[^{})", set.substr(1));
  return fmt::format("(?:(?!{})(?s:.))", set);
}

/// Returns an expression for one character of any of `members`. Plain members share one class: PCRE2 copies a group
/// for each counted repetition, so `[a-z0-9._-]{1,249}` would otherwise be large and slow.
std::string union_of(const std::vector<std::string>& members) {
  std::string plain;
  std::vector<std::string> alternatives;
  for (const std::string& member : members) {
    if (member.starts_with('(')) {
      alternatives.push_back(member);
    } else {
      plain += member.starts_with('[') ? member.substr(1, member.size() - 2) : member;
    }
  }
  if (!plain.empty()) alternatives.push_back("[" + plain + "]");
  return alternatives.size() == 1 ? alternatives.front() : fmt::format("(?>{})", fmt::join(alternatives, "|"));
}

class pattern_translator {
 public:
  explicit pattern_translator(std::string_view pattern) : rest_(pattern) {}

  result<pcre2_pattern> translate() {
    while (skip_comments(), !rest_.empty()) MOLDAU_TRY(translate_next());
    return std::move(out_);
  }

 private:
  struct flags {
    bool ignores_case = false;
    bool has_unicode_case = false;
    bool has_comments = false;
  };
  /// One character, or an expression that matches any character of a set.
  struct atom {
    char32_t code = 0;
    std::string set = {};
  };

  bool skip(std::string_view expected) {
    if (!rest_.starts_with(expected)) return false;
    rest_.remove_prefix(expected.size());
    return true;
  }

  void skip_comments() {
    while (flags_.has_comments && !rest_.empty()) {
      if (rest_.front() == '#') {
        rest_.remove_prefix(std::min(rest_.find_first_of("\r\n"), rest_.size()));
      } else if (std::string_view(" \t\n\v\f\r").contains(rest_.front())) {
        rest_.remove_prefix(1);
      } else {
        return;
      }
    }
  }

  /// Needs input that isn't empty and is valid UTF-8.
  char32_t take_character() {
    const std::size_t length = connect::utf8_length(rest_);
    auto code = static_cast<char32_t>(static_cast<unsigned char>(rest_.front()));
    if (length > 1) code &= 0xffU >> (length + 1);
    for (std::size_t i = 1; i < length; ++i) code = (code << 6U) | (static_cast<unsigned char>(rest_[i]) & 0x3fU);
    rest_.remove_prefix(length);
    return code;
  }

  result<std::string_view> take_until(char closing) {
    const std::size_t end = rest_.find(closing);
    if (end == std::string_view::npos) return syntax_error(fmt::format("'{}' is missing", closing));
    const std::string_view taken = rest_.substr(0, end);
    rest_.remove_prefix(end + 1);
    return taken;
  }

  /// Java ignores the case of ASCII letters only, unless `(?u)` is set too. PCRE2 ignores that of all letters.
  [[nodiscard]] std::string range_text(char32_t first, char32_t last) const {
    const auto range = [](char32_t from, char32_t to) {
      return from == to ? code_point_text(from) : fmt::format("[{}-{}]", code_point_text(from), code_point_text(to));
    };
    if (!flags_.ignores_case || flags_.has_unicode_case || last < 0x80) return range(first, last);
    if (first >= 0x80) return fmt::format("(?-i:{})", range(first, last));
    return fmt::format("(?:{}|(?-i:{}))", range(first, 0x7f), range(0x80, last));
  }

  result<void> translate_next() {
    if (skip("\\Q")) {
      while (!rest_.empty() && !skip("\\E")) append_literal(take_character());
      return {};
    }
    if (skip("\\")) return translate_escape();
    if (skip("(")) return translate_group();
    if (skip("{")) return translate_repetition();
    if (skip("[")) {
      MOLDAU_TRY_ASSIGN(const std::string set, take_class(0));
      out_.text += set;
      return {};
    }
    if (rest_.front() == ')') {
      if (outer_flags_.empty()) return syntax_error("')' closes no group");
      flags_ = outer_flags_.back();
      outer_flags_.pop_back();
    }
    if (std::string_view(")|*+?.^$").contains(rest_.front())) {
      out_.text += static_cast<char>(take_character());
    } else {
      append_literal(take_character());
    }
    return {};
  }

  void append_literal(char32_t code) { out_.text += range_text(code, code); }

  result<void> translate_repetition() {
    MOLDAU_TRY_ASSIGN(const std::string_view bounds, take_until('}'));
    if (bounds.empty() || !is_ascii_digit(bounds.front()) || std::ranges::count(bounds, ',') > 1 ||
        bounds.find_first_not_of("0123456789,") != std::string_view::npos) {
      return syntax_error("'{' must begin a repetition such as {2,5}; write \\{ for the character");
    }
    out_.text += fmt::format("{{{}}}", bounds);
    return {};
  }

  result<std::string_view> take_group_name() {
    MOLDAU_TRY_ASSIGN(const std::string_view name, take_until('>'));
    const auto is_allowed = [](char c) { return is_ascii_letter(c) || is_ascii_digit(c); };
    if (name.empty() || !is_ascii_letter(name.front()) || !std::ranges::all_of(name, is_allowed)) {
      return syntax_error("a group's name must be a letter followed by letters and digits");
    }
    return name;
  }

  result<void> translate_group() {
    outer_flags_.push_back(flags_);
    skip_comments();
    if (rest_.starts_with('*')) return syntax_error("'*' has nothing to repeat");
    if (!skip("?")) {
      ++group_count_;
      out_.text += '(';
      return {};
    }
    for (const std::string_view kind : {":", "=", "!", ">", "<=", "<!"}) {
      if (!skip(kind)) continue;
      out_.text += fmt::format("(?{}", kind);
      return {};
    }
    if (!skip("<")) return translate_flags();
    MOLDAU_TRY_ASSIGN(const std::string_view name, take_group_name());
    ++group_count_;
    out_.text += fmt::format("(?<{}>", name);
    return {};
  }

  result<void> translate_flags() {
    const std::size_t end = rest_.find_first_not_of("idmsuxU-");
    if (end == std::string_view::npos || (rest_[end] != ')' && rest_[end] != ':')) {
      return syntax_error("'(?' begins a kind of group that Java doesn't have");
    }
    const bool is_group = rest_[end] == ':';
    std::string kept;
    bool is_on = true;
    for (const char flag : rest_.substr(0, end)) {
      if (flag == 'U' || flag == 'd') {
        if (!is_on || is_group || !out_.text.empty()) {
          return syntax_error(fmt::format("the flag '{}' is supported only at the start of a pattern", flag));
        }
        (flag == 'U' ? out_.has_unicode_classes : out_.has_unix_lines) = true;
      }
      if (flag == '-') is_on = false;
      if (flag == 'i') flags_.ignores_case = is_on;
      if (flag == 'u' || flag == 'U') flags_.has_unicode_case = is_on;
      if (flag == 'x') flags_.has_comments = is_on;
      if (std::string_view("ims-").contains(flag)) kept += flag;
    }
    rest_.remove_prefix(end + 1);
    if (is_group || !kept.empty()) out_.text += fmt::format("(?{}{}", kept, is_group ? ':' : ')');
    if (!is_group) outer_flags_.pop_back();
    return {};
  }

  result<void> translate_escape() {
    if (!rest_.empty() && std::string_view("bBAGZzRX").contains(rest_.front())) {
      out_.text += fmt::format("\\{}", static_cast<char>(take_character()));
    } else if (skip("k<")) {
      MOLDAU_TRY_ASSIGN(const std::string_view name, take_group_name());
      out_.text += fmt::format("\\k<{}>", name);
    } else if (!rest_.empty() && is_ascii_digit(rest_.front()) && rest_.front() != '0') {
      // Further digits belong to the reference as long as they name a group that has begun.
      std::size_t group = take_character() - U'0';
      while (!rest_.empty() && is_ascii_digit(rest_.front()) &&
             group * 10 + static_cast<std::size_t>(rest_.front() - '0') <= group_count_) {
        group = group * 10 + (take_character() - U'0');
      }
      out_.text += fmt::format("\\g{{{}}}", group);
    } else {
      MOLDAU_TRY_ASSIGN(const atom escaped, take_escape());
      out_.text += escaped.set.empty() ? range_text(escaped.code, escaped.code) : escaped.set;
    }
    return {};
  }

  static result<char32_t> hex_number(std::string_view digits) {
    std::uint32_t code = 0;
    const auto [end, failure] = std::from_chars(digits.data(), digits.data() + digits.size(), code, 16);
    if (failure != std::errc() || end != digits.data() + digits.size() || code > 0x10ffff) {
      return syntax_error("a hexadecimal escape is malformed");
    }
    return static_cast<char32_t>(code);
  }

  result<char32_t> take_hex(std::size_t digit_count) {
    if (rest_.size() < digit_count) return syntax_error("a hexadecimal escape is too short");
    MOLDAU_TRY_ASSIGN(const char32_t code, hex_number(rest_.substr(0, digit_count)));
    rest_.remove_prefix(digit_count);
    return code;
  }

  /// Reads the escapes that stand for one character, after the backslash.
  result<char32_t> take_escaped_character() {
    if (skip("x{")) {
      MOLDAU_TRY_ASSIGN(const std::string_view digits, take_until('}'));
      return hex_number(digits);
    }
    if (skip("x")) return take_hex(2);
    if (skip("u")) {
      MOLDAU_TRY_ASSIGN(const char32_t high, take_hex(4));
      if (high < 0xd800 || high >= 0xdc00 || !skip("\\u")) return high;
      MOLDAU_TRY_ASSIGN(const char32_t low, take_hex(4));
      if (low < 0xdc00 || low >= 0xe000) return syntax_error("a surrogate pair is incomplete");
      return static_cast<char32_t>(0x10000 + ((high - 0xd800) << 10U) + (low - 0xdc00));
    }
    if (skip("0")) {
      const auto has_digit = [&] { return !rest_.empty() && rest_.front() >= '0' && rest_.front() <= '7'; };
      if (!has_digit()) return syntax_error("an octal escape has no digits");
      char32_t code = 0;
      for (int i = 0; i < 3 && code < 32 && has_digit(); ++i) code = code * 8 + (take_character() - U'0');
      return code;
    }
    if (rest_.size() > 1 && skip("c")) return static_cast<char32_t>(take_character() ^ 64U);
    const char letter = rest_.front();
    if (const auto at = std::string_view("tnrfae").find(letter); at != std::string_view::npos) {
      rest_.remove_prefix(1);
      return static_cast<char32_t>("\t\n\r\f\a\x1b"[at]);
    }
    if (is_ascii_letter(letter) || is_ascii_digit(letter)) {
      return syntax_error(fmt::format("the escape \\{} isn't supported here", letter));
    }
    return take_character();
  }

  result<std::string> take_property() {
    std::string_view name = rest_.substr(0, 1);
    if (skip("{")) {
      MOLDAU_TRY_ASSIGN(name, take_until('}'));
    } else if (!rest_.empty()) {
      take_character();
    }
    for (const auto& [known, inside] : named_classes) {
      if (name == known) return fmt::format("[{}]", inside);
    }
    if (name.starts_with("In") || name.starts_with("blk=") || name.starts_with("block=")) {
      return syntax_error("Unicode blocks aren't supported; use a script, such as \\p{IsGreek}, or a range");
    }
    for (const std::string_view prefix : {"Is", "sc=", "script=", "gc=", "general_category="}) {
      if (name.starts_with(prefix)) name.remove_prefix(prefix.size());
    }
    if (name.empty() || !std::ranges::all_of(name, [](char c) { return is_ascii_letter(c) || c == '_'; })) {
      return syntax_error("a character property is malformed");
    }
    return fmt::format("\\p{{{}}}", name);
  }

  /// Reads the escapes that may also stand in a character class, after the backslash.
  result<atom> take_escape() {
    if (rest_.empty()) return syntax_error("it ends with a backslash");
    if (std::string_view("dDsSwWhHvV").contains(rest_.front())) {
      return atom{.set = fmt::format("\\{}", static_cast<char>(take_character()))};
    }
    if (const bool is_negated = skip("P"); is_negated || skip("p")) {
      MOLDAU_TRY_ASSIGN(std::string set, take_property());
      return atom{.set = is_negated ? complement_of(set) : std::move(set)};
    }
    MOLDAU_TRY_ASSIGN(const char32_t code, take_escaped_character());
    return atom{.code = code};
  }

  result<atom> take_class_atom() {
    if (skip("\\")) return take_escape();
    return atom{.code = take_character()};
  }

  /// Reads `[:alpha:]`, if it comes next.
  std::optional<std::string> take_posix_class() {
    for (const auto& [name, inside] : named_classes) {
      if (inside.starts_with("[:") && skip(inside)) return fmt::format("[{}]", inside);
    }
    return std::nullopt;
  }

  /// Reads one character, range, escape, quotation or nested class, and adds it to `members`.
  result<void> take_class_member(std::vector<std::string>& members, int depth) {
    if (auto posix = take_posix_class()) {
      members.push_back(*std::move(posix));
      return {};
    }
    if (skip("[")) {
      MOLDAU_TRY_ASSIGN(std::string nested, take_class(depth + 1));
      members.push_back(std::move(nested));
      return {};
    }
    if (skip("\\Q")) {
      while (!rest_.empty() && !skip("\\E")) {
        const char32_t code = take_character();
        members.push_back(range_text(code, code));
      }
      return {};
    }
    MOLDAU_TRY_ASSIGN(atom first, take_class_atom());
    if (!first.set.empty()) {
      members.push_back(std::move(first.set));
      return {};
    }
    atom last = first;
    if (rest_.size() > 1 && rest_[1] != ']' && rest_[1] != '[' && skip("-")) {
      MOLDAU_TRY_ASSIGN(last, take_class_atom());
      if (!last.set.empty() || last.code < first.code) return syntax_error("a character range is malformed");
    }
    members.push_back(range_text(first.code, last.code));
    return {};
  }

  /// Reads a character class, after its '['. PCRE2 has no nested classes and no `&&`, so unions become atomic
  /// alternatives and intersections become look-aheads.
  result<std::string> take_class(int depth) {
    if (depth > class_depth_max) return syntax_error("character classes are nested too deeply");
    const bool is_negated = skip("^");
    std::vector<std::string> operands;
    std::vector<std::string> members;
    const auto end_operand = [&] {
      if (!members.empty()) operands.push_back(union_of(members));
      members.clear();
    };
    for (bool is_first = true;; is_first = false) {
      skip_comments();
      if (rest_.empty()) return syntax_error("a character class isn't closed");
      if (!is_first && skip("]")) break;
      if (skip("&&")) {
        end_operand();
      } else {
        MOLDAU_TRY(take_class_member(members, depth));
      }
    }
    end_operand();
    if (operands.empty()) return syntax_error("a character class is empty");
    if (operands.size() == 1) return is_negated ? complement_of(operands.front()) : operands.front();
    std::string set = "(?:";
    for (std::size_t i = 1; i < operands.size(); ++i) set += fmt::format("(?={})", operands[i]);
    set += operands.front() + ")";
    return is_negated ? complement_of(set) : set;
  }

  std::string_view rest_;
  pcre2_pattern out_;
  flags flags_;
  /// The flags to restore at the end of each open group.
  std::vector<flags> outer_flags_;
  std::size_t group_count_ = 0;
};

}  // namespace

result<pcre2_pattern> translate_java_pattern(std::string_view pattern) {
  if (pattern.size() > pattern_bytes_max) return syntax_error("it is longer than 1 MiB");
  if (!connect::is_utf8(pattern)) return syntax_error("it isn't UTF-8");
  return pattern_translator(pattern).translate();
}

}  // namespace moldau::values
