#pragma once

#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "sql/engine/api.hpp"
#include "sql/query/engine.hpp"

/// Splits and classifies statements, with DuckDB's tokenizer and parser.
namespace moldau::sql::duck {

/// Without comments, unless one is still open at the end.
[[nodiscard]] std::vector<std::string_view> tokenize(duckdb_v2_connection_handle connection, std::string_view text);
/// `words` are in lower case.
[[nodiscard]] bool is_one_of(std::string_view token, std::initializer_list<std::string_view> words);
[[nodiscard]] bool starts_query(std::string_view token);
[[nodiscard]] owned_statement parse_statement(duckdb_v2_connection_handle connection, const std::string& text);
[[nodiscard]] bool ends_statement(duckdb_v2_connection_handle connection, std::string_view text);
[[nodiscard]] std::vector<std::string> split_script(duckdb_v2_connection_handle connection, std::string_view script);

/// Refuses unsupported statements, and rewrites `SHOW TABLES` so that it includes the catalog's tables.
[[nodiscard]] statement inspect_statement(duckdb_v2_connection_handle connection, catalog& tables,
                                          const std::string& text);

/// Starts one statement. It runs while its chunks are fetched.
[[nodiscard]] owned_result start_statement(duckdb_v2_connection_handle connection, const std::string& text);
void execute_statement(duckdb_v2_connection_handle connection, const std::string& text);
/// A cell of a query's first row.
[[nodiscard]] connect::value query_text(duckdb_v2_connection_handle connection, const std::string& query,
                                        std::size_t column = 0);
/// The names are all different, unless `keeps_equal_names`.
[[nodiscard]] std::vector<std::string> read_column_names(const owned_result& answer, bool keeps_equal_names = false);

}  // namespace moldau::sql::duck
