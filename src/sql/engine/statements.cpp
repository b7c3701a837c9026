#include "sql/engine/statements.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "moldau/connect/utf8.hpp"
#include "sql/engine/syntax_trees.hpp"
#include "sql/engine/vectors.hpp"
#include "sql/query/table.hpp"

namespace moldau::sql::duck {
namespace {

bool is_show_tables(std::span<const std::string_view> tokens) {
  if (tokens.size() > 3) return false;
  const std::string words = fold_case(fmt::format("{}", fmt::join(tokens, " ")));
  return words == "show tables" || words == "show all tables" || words == "show topics";
}

std::string list_tables_query(catalog& tables) {
  std::vector<std::string> names = value_or_throw(tables.list_tables());
  for (std::string& name : names) name = quote_text(name);
  return fmt::format("SELECT name FROM (SHOW TABLES) UNION SELECT unnest([{}]::VARCHAR[]) ORDER BY 1",
                     fmt::join(names, ","));
}

statement classify(duckdb_v2_connection_handle connection, std::string text) {
  statement out{.text = std::move(text)};
  switch (get(duckdb_v2_sql_statement_get_type, parse_statement(connection, out.text))) {
    case DUCKDB_V2_STATEMENT_TYPE_LOAD:
    case DUCKDB_V2_STATEMENT_TYPE_UPDATE_EXTENSIONS:
      throw error{errc::invalid_request,
                  "DuckDB's extensions aren't available; JSON, Parquet and time zones are built in"};
    case DUCKDB_V2_STATEMENT_TYPE_PREPARE:
      // A prepared plan would keep reading up to the ends that its topics had when it was prepared.
      throw error{errc::invalid_request, "PREPARE isn't supported; use CREATE MACRO name(parameter) AS TABLE query"};
    case DUCKDB_V2_STATEMENT_TYPE_SELECT:
      if (const tree query = syntax_trees(connection).parse_query(out.text); !query.is_null())
        out.may_have_star = contains_class(query, "STAR");
      [[fallthrough]];
    // A PIVOT.
    case DUCKDB_V2_STATEMENT_TYPE_MULTI:
      out.is_query = true;
      return out;
    default:
      return out;
  }
}

}  // namespace

std::vector<std::string_view> tokenize(duckdb_v2_connection_handle connection, std::string_view text) {
  if (!connect::is_utf8(text) || text.contains('\0')) throw error{errc::invalid_request, "the SQL isn't text in UTF-8"};
  const owned<duckdb_v2_token_iterator_handle, duckdb_v2_token_iterator_destroy> tokens(
      get(duckdb_v2_tokenize_sql, connection, str(text)));
  std::vector<std::string_view> out;
  while (true) {
    DUCKDB_V2_TOKEN_TYPE type{};
    idx_t start = 0;
    const idx_t length = get(duckdb_v2_token_iterator_next, tokens, &type, &start);
    if (type == DUCKDB_V2_TOKEN_TYPE_END_OF_INPUT) return out;
    const std::string_view token = text.substr(start, length);
    const bool is_open = token.starts_with("/*") && start + length == text.size() &&
                         get(duckdb_v2_token_iterator_ends_unterminated, tokens);
    if (type != DUCKDB_V2_TOKEN_TYPE_COMMENT || is_open) out.push_back(token);
  }
}

bool is_one_of(std::string_view token, std::initializer_list<std::string_view> words) {
  return std::ranges::find(words, fold_case(token)) != words.end();
}

bool starts_query(std::string_view token) {
  return is_one_of(token, {"select", "from", "with", "pivot", "pivot_wider", "unpivot"});
}

owned_statement parse_statement(duckdb_v2_connection_handle connection, const std::string& text) {
  const owned<duckdb_v2_statement_iterator_handle, duckdb_v2_statement_iterator_destroy> statements(
      get(duckdb_v2_parse_sql, connection, text.c_str()));
  return owned_statement(get(duckdb_v2_statement_iterator_next, statements));
}

connect::value query_text(duckdb_v2_connection_handle connection, const std::string& query, std::size_t column) {
  const owned_result answer = start_statement(connection, query);
  const owned_chunk chunk(get(duckdb_v2_result_fetch_chunk, answer));
  return read_texts(get(duckdb_v2_connection_get_factory, connection),
                    get(duckdb_v2_data_chunk_get_vector, chunk, column))
      .at(0);
}

void execute_statement(duckdb_v2_connection_handle connection, const std::string& text) {
  std::ignore = get(duckdb_v2_result_drain, start_statement(connection, text));
}

std::vector<std::string> read_column_names(const owned_result& answer, bool keeps_equal_names) {
  const owned<duckdb_v2_schema_handle, duckdb_v2_schema_destroy> schema(get(duckdb_v2_result_get_schema, answer));
  unique_names names;
  std::vector<std::string> out;
  for (std::size_t i = 0; i < get(duckdb_v2_schema_get_count, schema); ++i) {
    duckdb_v2_str name{};
    std::ignore = get(duckdb_v2_schema_get_field, schema, i, &name);
    out.push_back(keeps_equal_names ? std::string(view(name)) : names.add(std::string(view(name))));
  }
  return out;
}

bool ends_statement(duckdb_v2_connection_handle connection, std::string_view text) {
  const auto tokens = tokenize(connection, text);
  return tokens.empty() || tokens.back() == ";";
}

std::vector<std::string> split_script(duckdb_v2_connection_handle connection, std::string_view script) {
  const auto tokens = tokenize(connection, script);
  std::vector<std::string> out;
  for (auto first = tokens.begin(); first != tokens.end();) {
    const std::span words(first, std::find(first, tokens.end(), ";"));
    if (!words.empty()) out.emplace_back(words.front().begin(), words.back().end());
    first += std::max<std::ptrdiff_t>(1, std::ssize(words));
  }
  return out;
}

statement inspect_statement(duckdb_v2_connection_handle connection, catalog& tables, const std::string& text) {
  if (is_show_tables(tokenize(connection, text))) return {.text = list_tables_query(tables), .is_query = true};
  return classify(connection, text);
}

owned_result start_statement(duckdb_v2_connection_handle connection, const std::string& text) {
  return owned_result(
      get(duckdb_v2_statement_execute, connection, parse_statement(connection, text), nullptr, nullptr, 0));
}

}  // namespace moldau::sql::duck
