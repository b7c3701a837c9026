#pragma once

#include <string>
#include <string_view>

#include "sql/database.hpp"

/// PostgreSQL's types, and its text forms of their values.
namespace moldau::connectors::sql {

/// `type` and `kind` are pg_type's typname and typtype, `modifier` is the column's atttypmod.
[[nodiscard]] column postgres_column(std::string_view name, std::string_view type, std::string_view kind, int modifier);
/// For `database::read_exact_types`: money becomes a decimal, and bits and times with a zone stay text.
void set_exact_postgres_type(column& to);

/// Parses a value or an array. Errors: `row_refused` if Connect's type for the column can't hold it.
[[nodiscard]] result<connect::value> read_postgres(std::string_view text, const column& of, const time_zone& zone);

/// Appends a value or an array as PostgreSQL reads it. Bytes are copied as they are, except inside an array.
void append_postgres_text(std::string& to, const connect::value& one, const time_zone& zone);
[[nodiscard]] std::string postgres_timestamp_text(std::int64_t us, int digits, const time_zone& zone);

/// `database::fit`.
[[nodiscard]] result<connect::value> fit_postgres(const database& in, const connect::value& one, const column& into,
                                                  bool may_round);

}  // namespace moldau::connectors::sql
