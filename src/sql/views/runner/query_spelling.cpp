#include "sql/views/runner/query_spelling.hpp"

#include <algorithm>
#include <cctype>

#include "sql/query/names.hpp"

namespace moldau::views {
namespace {

struct query_token {
  std::string_view text;
  bool is_word = false;
  bool follows_as = false;
};

bool is_word_letter(unsigned char one) {
  return std::isalnum(one) != 0 || one == '_' || one >= 0x80;
}

std::size_t find_token_size(std::string_view rest) {
  const auto size_until = [&](std::string_view closer, std::size_t from) {
    const std::size_t at = rest.find(closer, from);
    return at == std::string_view::npos ? rest.size() : at + closer.size();
  };
  if (rest.starts_with("--")) return size_until("\n", 2);
  if (rest.starts_with("/*")) return size_until("*/", 2);
  // Dollar quotes and escaped quotes have rules of their own, so everything after them must be equal.
  if (rest.starts_with('$')) return rest.size();
  if (rest.starts_with('\'') || rest.starts_with('"')) {
    std::size_t size = 0;
    while (size < rest.size() && rest[size] == rest[0]) size = size_until(rest.substr(0, 1), size + 1);
    return rest.substr(0, size).contains("\\'") ? rest.size() : size;
  }
  return std::max<std::size_t>(1, std::ranges::find_if_not(rest, is_word_letter) - rest.begin());
}

std::vector<query_token> split_query(std::string_view rest) {
  std::vector<query_token> out;
  for (bool follows_as = false; !rest.empty();) {
    const std::string_view text = rest.substr(0, find_token_size(rest));
    rest.remove_prefix(text.size());
    if (std::isspace(static_cast<unsigned char>(text[0])) != 0 || text.starts_with("--") || text.starts_with("/*"))
      continue;
    const bool is_as = sql::fold_case(text) == "as";
    if (!is_as) out.push_back({text, is_word_letter(text[0]), follows_as});
    follows_as = is_as;
  }
  while (!out.empty() && out.back().text == ";") out.pop_back();
  return out;
}

/// The case matters in the name of a result's column, and in a field of JSON or of a struct.
bool is_case_sensitive(const definition& stored, std::span<const query_token> tokens, std::size_t at) {
  const std::string_view word = tokens[at].text;
  const std::string_view before = at > 0 ? tokens[at - 1].text : "";
  if (tokens[at].follows_as || before == ")")
    return std::ranges::count(stored.plan.columns, word, &view_column::name) > 0;
  if (at + 2 < tokens.size() && tokens[at + 1].text == ":" && tokens[at + 2].text != ":") return true;
  return before == "." && std::ranges::none_of(stored.inputs, [&](const input_topic& input) {
           return mentions_name(input.name, word) ||
                  std::ranges::any_of(input.layout->columns, [&](const sql::column& one) {
                    return sql::fold_case(one.name) == sql::fold_case(word);
                  });
         });
}

}  // namespace

result<bool> is_same_query(client::admin& admin, const definition& stored, const view_query& query) {
  view_query settings = query;
  settings.text = stored.query.text;
  if (settings != stored.query) return false;
  const std::vector<query_token> before = split_query(stored.query.text);
  const std::vector<query_token> after = split_query(query.text);
  if (before.size() != after.size()) return false;
  bool has_other_case = false;
  for (std::size_t i = 0; i < before.size(); ++i) {
    if (before[i].text == after[i].text) continue;
    if (!before[i].is_word || sql::fold_case(before[i].text) != sql::fold_case(after[i].text) ||
        is_case_sensitive(stored, before, i)) {
      return false;
    }
    has_other_case = true;
  }
  if (!has_other_case) return true;
  // Two topics' names may differ only in their case.
  const std::string folded = sql::fold_case(query.text);
  for (const input_topic& input : stored.inputs) {
    const std::string name = sql::fold_case(input.name);
    for (std::size_t at = folded.find(name); at != std::string::npos; at = folded.find(name, at + 1)) {
      const std::string spelled = query.text.substr(at, name.size());
      if (spelled == input.name) continue;
      if (const auto other = describe_topic(admin, spelled); other && *other) return false;
    }
  }
  return true;
}

}  // namespace moldau::views
