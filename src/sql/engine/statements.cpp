#include "sql/engine/statements.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "data/json.hpp"
#include "moldau/connect/utf8.hpp"
#include "sql/engine/vectors.hpp"
#include "sql/table.hpp"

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

bool is_catalog_table(const connect::value& from, const catalog& tables) {
  if (!from["column_name_alias"].items().empty()) return false;
  if (from["type"].text() == "TABLE_FUNCTION") {
    const std::string name = fold_case(from["function"]["function_name"].text());
    return name == "topic" || name == "latest" || name == "tail";
  }
  std::vector<std::string_view> parts;
  for (const connect::value& part : from["qualified_name"]["path"].items()) parts.push_back(part.text());
  return from["type"].text() == "BASE_TABLE" && tables.is_table_name(fmt::format("{}", fmt::join(parts, ".")));
}

bool is_star(const connect::value& item) {
  return item["class"].text() == "STAR";
}

/// Whether it selects all columns, and replaces that many.
bool is_whole_star(const connect::value& star, std::size_t replaced = 0) {
  for (const char* const list : {"exclude_list", "qualified_exclude_list", "rename_list"}) {
    if (!star[list].items().empty()) return false;
  }
  return is_star(star) && star["expr"].is_null() && star["relation_name"].text().empty() &&
         star["replace_list"].items().size() == replaced;
}

std::string selected_name(const connect::value& item) {
  const auto path = item["column_names"].items();
  return fold_case(item["alias"].text().empty() && !path.empty() ? path.back().text() : item["alias"].text());
}

bool is_star_with_key(std::span<const connect::value> selected) {
  if (selected.size() == 1)
    return is_whole_star(selected[0], 1) && fold_case(selected[0]["replace_list"].items()[0]["key"].text()) == "_key";
  return selected.size() == 2 && ((is_whole_star(selected[0]) && selected_name(selected[1]) == "_key") ||
                                  (is_whole_star(selected[1]) && selected_name(selected[0]) == "_key"));
}

bool names_value(const connect::value& node) {
  // The entries of REPLACE and RENAME.
  if (fold_case(node["key"].text()) == "_value" || fold_case(node["value"].text()) == "_value") return true;
  if (std::ranges::count(node["select_list"].items(), std::string_view("_value"), selected_name) > 0) return true;
  for (std::size_t i = 0; i < node.map_size(); ++i) {
    if (names_value(node.map_value(i))) return true;
  }
  return std::ranges::any_of(node.items(), names_value);
}

std::map<std::string, star_position> find_named_columns(std::span<const connect::value> selected) {
  std::map<std::string, star_position> out;
  for (std::size_t i = 0; i < selected.size(); ++i) {
    star_position position = star_position::between;
    if (std::ranges::none_of(selected.subspan(i), is_star)) position = star_position::after;
    if (std::ranges::none_of(selected.first(i), is_star)) position = star_position::before;
    const auto [entry, is_new] = out.emplace(selected_name(selected[i]), position);
    if (!is_new) entry->second = star_position::between;
  }
  return out;
}

/// The session's tables and views hide those of the catalog.
bool is_own_table(duckdb_v2_connection_handle connection, std::string_view name) {
  const std::string query = fmt::format(
      "SELECT lower({}) IN (SELECT lower(table_name) FROM duckdb_tables() UNION ALL SELECT lower(view_name) FROM "
      "duckdb_views())",
      quote_text(name));
  return query_text(connection, query).text() == "true";
}

void inspect_query(duckdb_v2_connection_handle connection, const catalog& tables, statement& query) {
  const connect::value json =
      query_text(connection, fmt::format("SELECT json_serialize_sql({})", quote_text(query.text)));
  const connect::value tree = data::parse_json(json.text()).value_or(connect::value());
  if (tree["statements"].items().size() != 1) return;
  const connect::value& node = tree["statements"].items()[0]["node"];
  query.may_have_star = json.text().contains(R"("class":"STAR")");
  query.may_name_value = names_value(node);
  const auto selected = node["select_list"].items();
  if (!selected.empty()) query.named_columns = find_named_columns(selected);
  const bool is_whole = selected.size() == 1 && is_whole_star(selected[0]);
  if ((is_whole || is_star_with_key(selected)) && node["cte_map"]["map"].items().empty() &&
      is_catalog_table(node["from_table"], tables) &&
      !is_own_table(connection, node["from_table"]["table_name"].text())) {
    query.selects_whole_rows = is_whole;
    query.changes_only_key = !is_whole;
  }
}

statement classify(duckdb_v2_connection_handle connection, const catalog& tables, std::string text) {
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
      inspect_query(connection, tables, out);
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

owned_statement parse_statement(duckdb_v2_connection_handle connection, const std::string& text) {
  const owned<duckdb_v2_statement_iterator_handle, duckdb_v2_statement_iterator_destroy> statements(
      get(duckdb_v2_parse_sql, connection, text.c_str()));
  return owned_statement(get(duckdb_v2_statement_iterator_next, statements));
}

connect::value query_text(duckdb_v2_connection_handle connection, const std::string& query) {
  const owned_result answer = start_statement(connection, query);
  const owned_chunk chunk(get(duckdb_v2_result_fetch_chunk, answer));
  return read_texts(get(duckdb_v2_connection_get_factory, connection), get(duckdb_v2_data_chunk_get_vector, chunk, 0))
      .at(0);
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
  return classify(connection, tables, text);
}

owned_result start_statement(duckdb_v2_connection_handle connection, const std::string& text) {
  return owned_result(
      get(duckdb_v2_statement_execute, connection, parse_statement(connection, text), nullptr, nullptr, 0));
}

}  // namespace moldau::sql::duck
