#pragma once

#include <string>
#include <vector>

#include "row_writer.hpp"
#include "server.hpp"

namespace moldau::connectors::clickhouse {

/// A table's definition on the server.
struct table_definition {
  table_name name;
  std::string engine;
  /// The engine with its keys and settings.
  std::string engine_clause;
  /// The columns that an insert may name.
  std::vector<column> columns;
  /// Whether the server has a RowBinary format with both a header and flags for defaults.
  bool allows_header_with_defaults = false;

  [[nodiscard]] bool is_replicated() const { return engine.starts_with("Replicated") || engine.starts_with("Shared"); }
  [[nodiscard]] bool replaces_rows() const { return engine.ends_with("ReplacingMergeTree"); }
  [[nodiscard]] bool has_columns_of(const table_definition& other) const;
};

/// Errors: `errc::not_found` if there is no such table.
[[nodiscard]] result<table_definition> read_table(server& from, const table_name& name);

/// Fails, and says how to change it, if the table would store a repeated insert twice despite its token.
[[nodiscard]] result<void> check_deduplication(server& on, const table_definition& table);

}  // namespace moldau::connectors::clickhouse
