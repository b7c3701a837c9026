#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <string_view>

/// Names and literals in SQL.
namespace moldau::sql {

[[nodiscard]] inline std::string enclose(std::string_view text, char quote) {
  std::string out(1, quote);
  for (const char letter : text) out.append(letter == quote ? 2 : 1, letter);
  return out + quote;
}
[[nodiscard]] inline std::string quote_name(std::string_view name) {
  return enclose(name, '"');
}
[[nodiscard]] inline std::string quote_text(std::string_view text) {
  return enclose(text, '\'');
}

/// DuckDB ignores the case of ASCII letters, even in quoted names.
[[nodiscard]] inline std::string fold_case(std::string_view name) {
  std::string out(name);
  for (char& letter : out) {
    if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
  }
  return out;
}

/// Hands out valid names that SQL can tell apart: `id`, `ID_1`.
class unique_names {
 public:
  std::string add(std::string wanted) {
    std::ranges::replace(wanted, '\0', '_');
    std::string name = wanted;
    for (int i = 1; !taken_.insert(fold_case(name)).second; ++i) name = wanted + "_" + std::to_string(i);
    return name;
  }

 private:
  std::set<std::string> taken_ = {""};
};

}  // namespace moldau::sql
