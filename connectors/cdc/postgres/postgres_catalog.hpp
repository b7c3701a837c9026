#pragma once

#include "cdc/postgres/postgres_session.hpp"
#include "cdc/postgres/postgres_text.hpp"

namespace moldau::connectors::cdc {

inline constexpr std::uint32_t first_user_oid = 16'384;

[[nodiscard]] inline bool is_non_finite_decimal(std::string_view text, const field_type& type) {
  return (type.kind == field_kind::decimal || type.kind == field_kind::variable_decimal) &&
         (text == "NaN" || text == "Infinity" || text == "-Infinity");
}

struct postgres_table {
  relation described;
  /// Null if the table isn't captured.
  std::shared_ptr<captured_table> captured = {};
  /// Of each column.
  std::vector<text_form> forms = {};
  /// Two rows may have the same key until a statement or a transaction ends.
  bool has_deferrable_key = false;

  /// One expression for each column: NULL for those that aren't needed.
  [[nodiscard]] std::string select_list() const {
    std::vector<std::string> columns;
    for (std::size_t i = 0; i < described.columns.size(); ++i) {
      columns.push_back(captured->needs(i) ? postgres_name(described.columns[i].name) : "NULL");
    }
    return columns.empty() ? "NULL" : join(columns);
  }

  /// Converts a cell that isn't `unchanged`.
  [[nodiscard]] result<void> store(std::span<value> row, std::size_t column, const tuple_cell& cell) const {
    if (cell.held != tuple_cell::state::text) {
      row[column] = {};
      return {};
    }
    const field_converter& converter = captured->columns()[column].converter;
    result<value> converted = from_postgres_text(cell.text, converter, forms[column]);
    if (!converted && is_non_finite_decimal(cell.text, converter.type()) && captured->replace_non_finite(row, column))
      return {};
    return captured->store(row, column, std::move(converted));
  }
};

/// Reads what pgoutput doesn't tell about a table: the nature of its types, NOT NULL, defaults and the key's order.
class postgres_catalog {
 public:
  postgres_catalog(postgres_session& session, const capture_setup& setup) : session_(session), setup_(setup) {}

  /// The columns that the stream has for this table. Warns of generated ones, which it doesn't have.
  [[nodiscard]] result<relation> current_relation(const table_id& id, std::uint32_t oid);
  /// The catalog may be newer than `described`: a column that differs there is optional and has no default.
  /// The settings of the tables in `captured_through` apply to it too.
  [[nodiscard]] result<postgres_table> describe(relation described, std::vector<table_id> captured_through);

 private:
  struct resolved_type {
    field_type type = {};
    text_form form = {};
  };
  [[nodiscard]] result<resolved_type> resolve(std::uint32_t oid, std::int32_t modifier);
  [[nodiscard]] result<resolved_type> resolve_named(const std::string& name, std::int32_t modifier);
  [[nodiscard]] result<std::vector<std::string>> key_of(const relation& described, const text_rows& attributes,
                                                        bool& is_deferrable);

  postgres_session& session_;
  capture_setup setup_;
  /// Rows of pg_type, for built-in types only: the others can change.
  std::map<std::uint32_t, text_rows> builtin_types_;
};

}  // namespace moldau::connectors::cdc
