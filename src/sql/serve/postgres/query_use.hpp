#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "sql/serve/postgres/messages.hpp"
#include "sql/serve/query/tokens.hpp"

namespace moldau::serve::postgres {

/// The options of `COPY ... TO STDOUT`.
struct copy_format {
  /// Appends a field, with its delimiter unless it is the first.
  void append_field(std::string& to, std::optional<std::string_view> text, bool is_first) const;

  bool is_csv = false;
  bool has_header = false;
  char delimiter = '\t';
  std::string null_text = "\\N";
};

/// The use that a statement makes of a query's rows, which DuckDB has no statements for.
struct query_use {
  enum class action : std::uint8_t { send, declare, fetch, copy };

  /// Reads `DECLARE`, `FETCH` and `COPY ... TO STDOUT`. Any other statement sends its rows.
  [[nodiscard]] static outcome<query_use> parse(std::span<const token> tokens);

  action kind = action::send;
  /// The query within `DECLARE` or `COPY`.
  std::string query = {};
  std::string cursor = {};
  std::size_t fetched_rows = 1;
  copy_format format = {};
};

}  // namespace moldau::serve::postgres
