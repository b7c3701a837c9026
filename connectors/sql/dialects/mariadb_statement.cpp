#include "sql/dialects/mariadb_statement.hpp"

#include "sql/dialects/value_text.hpp"

namespace moldau::connectors::sql {

std::unexpected<error> statement_error(MYSQL_STMT* of) {
  if (my().stmt_errno(of) == 1690 && std::string_view(my().stmt_error(of)).contains(key_conflict_marker)) {
    return fail(row_refused,
                "The table has a row whose key differs from the record's only in case, accents or trailing spaces, "
                "and the record would overwrite it. Give the key's column the collation utf8mb4_nopad_bin (MariaDB) "
                "or utf8mb4_0900_bin (MySQL)");
  }
  if (my().stmt_errno(of) == 1690 && std::string_view(my().stmt_error(of)).contains(other_key_marker)) {
    return fail(row_refused,
                "The record would overwrite a row with another key, because one of the table's unique indexes takes "
                "them for equal. If the source's key has changed, give the table the same primary key");
  }
  return mariadb_error(my().stmt_errno(of), my().stmt_sqlstate(of), my().stmt_error(of));
}

mariadb_parameters::mariadb_parameters(std::span<const row> rows, const time_zone& zone)
    : rows_(rows.size()), columns_(rows[0].size()) {
  for (std::size_t i = 0; i < columns_.size(); ++i) {
    column_of_values& to = columns_[i];
    to.texts.reserve(rows_);
    for (const row& one : rows) {
      append_value_text(to.texts.emplace_back(), one[i], zone);
      to.indicators.push_back(one[i].is_null() ? STMT_INDICATOR_NULL : STMT_INDICATOR_NONE);
      to.has_bytes = to.has_bytes || one[i].kind() == connect::value_kind::bytes;
    }
    for (std::string& one : to.texts) {
      to.pointers.push_back(one.data());
      to.lengths.push_back(one.size());
    }
  }
}

std::vector<MYSQL_BIND> mariadb_parameters::as_arrays() {
  std::vector<MYSQL_BIND> out(columns_.size());
  for (std::size_t i = 0; i < out.size(); ++i) {
    out[i].buffer_type = columns_[i].has_bytes ? MYSQL_TYPE_BLOB : MYSQL_TYPE_STRING;
    out[i].buffer = columns_[i].pointers.data();
    out[i].length = columns_[i].lengths.data();
    out[i].u.indicator = columns_[i].indicators.data();
  }
  return out;
}

std::vector<MYSQL_BIND> mariadb_parameters::of_row(std::size_t index) {
  std::vector<MYSQL_BIND> out(columns_.size());
  for (std::size_t i = 0; i < out.size(); ++i) {
    column_of_values& from = columns_[i];
    out[i].buffer_type = from.has_bytes ? MYSQL_TYPE_BLOB : MYSQL_TYPE_STRING;
    if (from.indicators[index] == STMT_INDICATOR_NULL) out[i].buffer_type = MYSQL_TYPE_NULL;
    out[i].buffer = from.pointers[index];
    out[i].length = &from.lengths[index];
    out[i].buffer_length = from.lengths[index];
  }
  return out;
}

}  // namespace moldau::connectors::sql
