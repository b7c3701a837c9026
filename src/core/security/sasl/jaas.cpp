#include "core/security/sasl/jaas.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "core/values/letter_case.hpp"
#include "core/values/unicode.hpp"

namespace moldau::security::sasl {
namespace {

/// Follows Java's StreamTokenizer, as JAAS sets it up.
class jaas_parser {
 public:
  explicit jaas_parser(std::string_view text) : whole_(text), rest_(text) {
    if (rest_.starts_with("\xEF\xBB\xBF")) rest_.remove_prefix(3);
  }

  bool at_end() {
    skip_space();
    return rest_.empty();
  }

  bool take(char sign) {
    if (at_end() || rest_[0] != sign) return false;
    rest_.remove_prefix(1);
    return true;
  }

  [[nodiscard]] std::unexpected<error> expected(std::string_view what) const {
    const std::string_view before = whole_.substr(0, whole_.size() - rest_.size());
    return fail(errc::invalid_config,
                fmt::format("expected {} at line {}, column {}", what, std::ranges::count(before, '\n') + 1,
                            before.size() - (before.rfind('\n') + 1) + 1));
  }

  /// A word, or text in quotes.
  result<std::string> text(std::string_view what) {
    if (take('"')) return quoted('"');
    if (take('\'')) return quoted('\'');
    const auto end = std::ranges::find_if_not(rest_, [](unsigned char letter) {
      return std::isalnum(letter) != 0 || letter >= 0x80 ||
             std::string_view(".-_$").contains(static_cast<char>(letter));
    });
    std::string word(rest_.begin(), end);
    if (word.empty()) return expected(what);
    rest_.remove_prefix(word.size());
    return word;
  }

  result<jaas_entry> entry() {
    constexpr std::string_view flags = "required, requisite, sufficient or optional after the login module";
    jaas_entry out;
    MOLDAU_TRY_ASSIGN(out.module, text("the class name of a login module"));
    MOLDAU_TRY_ASSIGN(std::string flag, text(flags));
    flag = values::lower_case(flag);
    if (flag != "required" && flag != "requisite" && flag != "sufficient" && flag != "optional") return expected(flags);
    while (!take(';')) {
      MOLDAU_TRY_ASSIGN(const std::string key, text("an option or the closing ';' (put values in double quotes)"));
      if (!take('=')) return expected("'=' (put values in double quotes, and end each entry with ';')");
      MOLDAU_TRY_ASSIGN(out.options[key], text("a value in double quotes"));
    }
    return out;
  }

 private:
  void skip_space() {
    while (!rest_.empty()) {
      if (static_cast<unsigned char>(rest_[0]) <= ' ') {
        rest_.remove_prefix(1);
      } else if (rest_.starts_with("//")) {
        rest_.remove_prefix(std::min(rest_.find('\n'), rest_.size()));
      } else if (rest_.starts_with("/*") && rest_.find("*/", 2) != std::string_view::npos) {
        rest_.remove_prefix(rest_.find("*/", 2) + 2);
      } else {
        return;
      }
    }
  }

  char next() {
    const char letter = rest_[0];
    rest_.remove_prefix(1);
    return letter;
  }

  result<std::string> quoted(char quote) {
    std::string out;
    while (!rest_.empty() && rest_[0] != '\n' && rest_[0] != '\r') {
      const char letter = next();
      if (letter == quote) return out;
      if (letter != '\\') {
        out += letter;
      } else if (!rest_.empty()) {
        append_escaped(out);
      }
    }
    return expected("a closing quote");
  }

  void append_escaped(std::string& out) {
    const auto is_octal = [](char letter) { return letter >= '0' && letter <= '7'; };
    const char first = next();
    if (!is_octal(first)) {
      const std::size_t known = std::string_view("abfnrtv").find(first);
      out += known == std::string_view::npos ? first : "\a\b\f\n\r\t\v"[known];
      return;
    }
    auto code = static_cast<unsigned>(first - '0');
    for (int more = first <= '3' ? 2 : 1; more > 0 && !rest_.empty() && is_octal(rest_[0]); --more) {
      code = code * 8 + static_cast<unsigned>(next() - '0');
    }
    values::append_utf8(out, code);
  }

  std::string_view whole_;
  std::string_view rest_;
};

std::string jaas_quoted(std::string_view text) {
  std::string out = "\"";
  for (const char letter : text) {
    if (letter == '\n' || letter == '\r') {
      out += letter == '\n' ? "\\n" : "\\r";
      continue;
    }
    if (letter == '"' || letter == '\\') out += '\\';
    out += letter;
  }
  return out + '"';
}

}  // namespace

login_module jaas_entry::kind() const {
  if (module == "org.apache.kafka.common.security.plain.PlainLoginModule") return login_module::plain;
  if (module == "org.apache.kafka.common.security.scram.ScramLoginModule") return login_module::scram;
  if (module == "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule") return login_module::oauthbearer;
  if (module == "com.sun.security.auth.module.Krb5LoginModule") return login_module::kerberos;
  return login_module::other;
}

std::string jaas_entry::option(std::string_view key) const {
  const auto found = options.find(key);
  return found == options.end() ? std::string() : found->second;
}

result<std::vector<jaas_entry>> parse_jaas_entries(std::string_view text) {
  jaas_parser in(text);
  std::vector<jaas_entry> out;
  do {
    MOLDAU_TRY_ASSIGN(out.emplace_back(), in.entry());
  } while (!in.at_end());
  return out;
}

result<jaas_file> parse_jaas_file(std::string_view text) {
  jaas_parser in(text);
  jaas_file out;
  while (!in.at_end()) {
    MOLDAU_TRY_ASSIGN(const std::string section, in.text("the name of a section, such as KafkaServer"));
    if (out.contains(section)) return in.expected("a section name that wasn't used before");
    if (!in.take('{')) return in.expected("'{'");
    std::vector<jaas_entry>& entries = out[section];
    while (!in.take('}')) {
      MOLDAU_TRY_ASSIGN(entries.emplace_back(), in.entry());
      for (const auto& [key, value] : entries.back().options) {
        if (value.contains("${")) return in.expected("no ${...}, because Java's system properties aren't expanded,");
      }
    }
    if (!in.take(';')) return in.expected("';' after '}'");
  }
  return out;
}

std::string to_string(const jaas_entry& entry) {
  std::string out = jaas_quoted(entry.module) + " required";
  for (const auto& [key, value] : entry.options) out += fmt::format(" {}={}", jaas_quoted(key), jaas_quoted(value));
  return out + ';';
}

}  // namespace moldau::security::sasl
