#include "sql/engine/time_comparisons.hpp"

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <vector>

#include "sql/engine/statements.hpp"
#include "sql/names.hpp"

namespace moldau::sql::duck {
namespace {

/// It works on tokens, because DuckDB gives no syntax tree for `COPY`, `CREATE` or `PIVOT`.
struct comparison_finder {
  std::vector<std::string_view> tokens;

  /// Empty beyond the end.
  [[nodiscard]] std::string word(std::size_t at) const { return at < tokens.size() ? fold_case(tokens[at]) : ""; }

  [[nodiscard]] bool is_any(std::size_t at, std::initializer_list<std::string_view> words) const {
    return std::ranges::find(words, word(at)) != words.end();
  }

  [[nodiscard]] bool is_order(std::size_t at) const { return is_any(at, {"<", "<=", ">", ">="}); }

  [[nodiscard]] bool is_name(std::size_t at) const {
    const auto first = static_cast<unsigned char>(word(at)[0]);
    return first == '"' || first == '_' || (first >= 'a' && first <= 'z') || first >= 0x80;
  }

  /// A date alone sorts correctly as text.
  [[nodiscard]] bool is_time_literal(std::size_t at) const {
    std::string shape = word(at);
    std::ranges::replace_if(shape, [](char letter) { return letter >= '0' && letter <= '9'; }, '0');
    std::ranges::replace(shape, 't', ' ');
    return shape.starts_with("'0000-00-00 00:00") || shape.starts_with("'0000-00-00 0:00");
  }

  [[nodiscard]] bool starts_time(std::size_t at) const {
    while (word(at) == "(") ++at;
    if (word(at) == "cast") return is_any(at + 4, {"date", "timestamp", "timestamptz"});
    if (is_any(at, {"date", "timestamp", "timestamptz"})) return word(at + 1).starts_with('\'');
    if (is_any(at, {"now", "today"})) return word(at + 1) == "(" && word(at + 3) != "::";
    if (is_any(at, {"current_date", "current_timestamp"})) return word(at + 1) != "::";
    return is_time_literal(at);
  }

  /// Whether the tokens from `begin` up to `end` are one whole side of a comparison with a time.
  [[nodiscard]] bool is_compared(std::size_t begin, std::size_t end) const {
    if (begin >= 2 && is_order(begin - 1))
      return is_time_literal(begin - 2) && is_any(end, {"", ")", "and", "or", "then", "group", "order", "limit"});
    if (!is_any(begin - 1, {"(", ",", "select", "where", "on", "by", "having", "qualify", "when", "and", "or", "not"}))
      return false;
    if (is_order(end)) return starts_time(end + 1);
    if (word(end) == "not") ++end;
    return word(end) == "between" && (starts_time(end + 1) || (word(end + 2) == "and" && starts_time(end + 3)));
  }
};

}  // namespace

std::string rewrite_time_comparisons(duckdb_v2_connection_handle connection, std::string_view text) {
  const comparison_finder finder{tokenize(connection, text)};
  std::string out;
  auto copied = text.begin();
  for (std::size_t first = 1; first < finder.tokens.size(); ++first) {
    if (!finder.is_name(first)) continue;
    std::size_t last = first;
    while (finder.word(last + 1) == "." && finder.is_name(last + 2)) last += 2;
    if (finder.word(last) == "_timestamp" || !finder.is_compared(first, last + 1)) continue;
    out.append(copied, finder.tokens[first].begin()).append(" as_time(");
    copied = finder.tokens[last].end();
    out.append(finder.tokens[first].begin(), copied).append(")");
  }
  return out.append(copied, text.end());
}

}  // namespace moldau::sql::duck
