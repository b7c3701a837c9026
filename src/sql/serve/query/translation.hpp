#pragma once

#include <set>
#include <string>
#include <vector>

#include "sql/serve/data_source.hpp"

namespace moldau::serve {

struct translated_query {
  std::string text;
  /// "EXPLAIN " or empty. It belongs before the text.
  std::string explain = {};
  /// Whether it needs the definitions of pg_catalog.hpp, and whether it reads their tables.
  bool needs_catalog = false;
  bool reads_catalog = false;
  /// The constants with which it compares a table's name or id.
  std::set<std::string> described = {};
  /// For parameters without an argument: whether each is the list of `ANY`, or an operand of arithmetic.
  std::set<std::size_t> lists = {};
  std::set<std::size_t> operands = {};
};

/// Puts the arguments into the query, and spells PostgreSQL's catalog as the engine has it. A parameter with an empty
/// argument stays, in a form from which DuckDB can tell its type. Errors: `invalid_request`.
[[nodiscard]] result<translated_query> translate_query(std::string_view text, std::span<const std::string> arguments,
                                                       bool is_postgres);

}  // namespace moldau::serve
