#include "sql/serve/postgres/query_use.hpp"

#include <algorithm>
#include <charconv>

namespace moldau::serve::postgres {
namespace {

/// Removes the first token if it is this word.
bool take_word(std::span<const token>& tokens, std::string_view word) {
  if (tokens.empty() || !tokens.front().is(word)) return false;
  tokens = tokens.subspan(1);
  return true;
}

/// `tokens` isn't empty.
std::string join_tokens(std::span<const token> tokens) {
  return {tokens.front().text.data(), tokens.back().text.data() + tokens.back().text.size()};
}

outcome<query_use> parse_declare(std::span<const token> tokens) {
  const auto refusal = [] {
    return refuse(not_supported, "write DECLARE name CURSOR FOR query, in a transaction and without HOLD");
  };
  if (tokens.empty() || !tokens[0].is_name() || tokens[0].content().empty()) return refusal();
  query_use out{.kind = query_use::action::declare, .cursor = tokens[0].content()};
  tokens = tokens.subspan(1);
  for (const std::string_view word : {"insensitive", "no", "scroll", "cursor", "without"}) {
    if (take_word(tokens, word) && word == "without") take_word(tokens, "hold");
  }
  if (!take_word(tokens, "for") || tokens.empty()) return refusal();
  out.query = join_tokens(tokens);
  return out;
}

outcome<query_use> parse_fetch(std::span<const token> tokens) {
  query_use out{.kind = query_use::action::fetch};
  if (!take_word(tokens, "forward")) take_word(tokens, "next");
  if (take_word(tokens, "all")) {
    out.fetched_rows = SIZE_MAX;
  } else if (!tokens.empty() && tokens[0].kind == token_kind::number) {
    const std::string_view digits = tokens[0].text;
    const auto [end, code] = std::from_chars(digits.data(), digits.data() + digits.size(), out.fetched_rows);
    if (code != std::errc() || end != digits.data() + digits.size()) out.fetched_rows = 0;
    tokens = tokens.subspan(1);
  }
  if (!take_word(tokens, "from")) take_word(tokens, "in");
  if (tokens.size() != 1 || !tokens[0].is_name() || out.fetched_rows == 0)
    return refuse(not_supported, "a cursor only moves forward; write FETCH count FROM name");
  out.cursor = tokens[0].content();
  return out;
}

outcome<copy_format> parse_copy_options(std::span<const token> tokens) {
  const auto refusal = [] {
    return refuse(not_supported, "COPY has the formats text and csv, and the options HEADER, DELIMITER and NULL");
  };
  copy_format out;
  std::optional<std::string> delimiter;
  std::optional<std::string> null_text;
  while (!tokens.empty()) {
    const token word = tokens[0];
    tokens = tokens.subspan(1);
    if (word.is("header")) {
      out.has_header = take_word(tokens, "true") || take_word(tokens, "on") ||
                       !(take_word(tokens, "false") || take_word(tokens, "off"));
    } else if (word.is("delimiter") || word.is("null")) {
      take_word(tokens, "as");
      if (tokens.empty() || (tokens[0].kind != token_kind::string && !equals_folded(tokens[0].text, R"(E'\t')")))
        return refusal();
      (word.is("null") ? null_text : delimiter) = tokens[0].kind == token_kind::string ? tokens[0].content() : "\t";
      tokens = tokens.subspan(1);
    } else if (word.content() == "csv") {
      out.is_csv = true;
    } else if (!std::ranges::contains(std::initializer_list<std::string_view>{"with", "format", "text", "(", ",", ")"},
                                      word.content())) {
      return refusal();
    }
  }
  // A letter or a digit after a backslash would have another meaning.
  if (delimiter && (delimiter->size() != 1 || !std::string_view("\t,;|: ").contains(*delimiter))) return refusal();
  out.delimiter = delimiter.value_or(out.is_csv ? "," : "\t").front();
  out.null_text = null_text.value_or(out.is_csv ? "" : "\\N");
  return out;
}

outcome<query_use> parse_copy(std::span<const token> tokens) {
  const auto to =
      std::ranges::adjacent_find(tokens, [](const token& a, const token& b) { return a.is("to") && b.is("stdout"); });
  if (to == tokens.end() || to == tokens.begin())
    return refuse("25006", "this service only reads; write COPY (query) TO STDOUT");
  const auto format = parse_copy_options({to + 2, tokens.end()});
  if (!format) return std::unexpected(format.error());
  query_use out{.kind = query_use::action::copy, .format = *format};
  const std::span source(tokens.begin(), to);
  const auto open = std::ranges::find_if(source, [](const token& one) { return one.is("("); });
  const bool has_list = source.end() - open > 2 && source.back().is(")");
  const std::string list = has_list ? join_tokens({open + 1, source.end() - 1}) : "*";
  out.query = has_list && open == source.begin()
                  ? list
                  : "SELECT " + list + " FROM " + join_tokens({source.begin(), has_list ? open : source.end()});
  return out;
}

}  // namespace

outcome<query_use> query_use::parse(std::span<const token> tokens) {
  if (take_word(tokens, "declare")) return parse_declare(tokens);
  if (take_word(tokens, "fetch")) return parse_fetch(tokens);
  if (take_word(tokens, "copy")) return parse_copy(tokens);
  return query_use();
}

void copy_format::append_field(std::string& to, std::optional<std::string_view> text, bool is_first) const {
  if (!is_first) to += delimiter;
  if (!text) {
    to += null_text;
  } else if (is_csv) {
    const bool needs_quotes = *text == null_text || *text == "\\." || text->contains(delimiter) ||
                              text->find_first_of("\"\r\n") != std::string_view::npos;
    if (needs_quotes) to += '"';
    for (const char letter : *text) to.append(letter == '"' ? 2 : 1, letter);
    if (needs_quotes) to += '"';
  } else {
    for (const char letter : *text) {
      const std::size_t special = std::string_view("\b\f\n\r\t\v\\").find(letter);
      if (special != std::string_view::npos || letter == delimiter) to += '\\';
      to += special == std::string_view::npos ? letter : "bfnrtv\\"[special];
    }
  }
}

}  // namespace moldau::serve::postgres
