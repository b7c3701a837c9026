#include "sql/dialects/postgres_copy.hpp"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>

#include "common/assert.hpp"
#include "core/values/hex.hpp"
#include "sql/dialects/postgres_values.hpp"
#include "sql/dialects/value_text.hpp"

namespace moldau::connectors::sql {
namespace {

/// The server parses one piece while the next one is being formatted. libpq sends in multiples of this size.
constexpr std::size_t copy_piece_bytes = 8192;

/// Escapes the end of `text`, from the position `begin` on.
result<void> escape_copy_field(std::string& text, std::size_t begin) {
  const auto is_plain = [](char one) { return one != '\\' && static_cast<unsigned char>(one) >= ' '; };
  if (std::ranges::all_of(std::string_view(text).substr(begin), is_plain)) return {};
  const std::string field = text.substr(begin);
  text.resize(begin);
  for (const char one : field) {
    if (one == '\0') return fail(row_refused, "PostgreSQL's text can't hold the character zero");
    const std::size_t special = std::string_view("\\\t\n\r").find(one);
    if (special != std::string_view::npos) text += '\\';
    text += special == std::string_view::npos ? one : "\\tnr"[special];
  }
  return {};
}

result<void> append_copy_line(std::string& to, const row& values, const std::vector<column>& columns,
                              const time_zone& zone) {
  MOLDAU_CONNECTOR_ASSERT(values.size() == columns.size());
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (i > 0) to += '\t';
    if (values[i].is_null()) {
      to += "\\N";
    } else if (values[i].kind() != connect::value_kind::bytes) {
      const std::size_t begin = to.size();
      append_postgres_text(to, values[i], zone);
      MOLDAU_TRY(escape_copy_field(to, begin));
    } else if (is_bytea(columns[i])) {
      values::append_hex(to.append("\\\\x"), as_text(values[i].bytes()));
    } else {
      return fail(not_possible, "COPY can't send bytes to the column " + columns[i].name);
    }
  }
  to += '\n';
  return {};
}

/// Formats rows in COPY's text format, one piece at a time.
struct copy_text {
  const std::vector<column>& columns;
  std::size_t count;
  const row_source& rows;
  const time_zone& zone;
  std::size_t next_row = 0;
  /// Empty after the last row.
  std::string piece = {};

  result<void> format_next_piece() {
    piece.clear();
    for (; next_row < count && piece.size() < copy_piece_bytes; ++next_row) {
      MOLDAU_TRY_ASSIGN(const row* const values, rows(next_row));
      MOLDAU_TRY(append_copy_line(piece, *values, columns, zone));
    }
    if (!std::in_range<int>(piece.size())) return fail(not_possible, "A row is too large for COPY");
    return {};
  }
};

}  // namespace

result<void> copy_rows(postgres_connection& to, const std::string& statement, const std::vector<column>& columns,
                       std::size_t count, const row_source& rows, const time_zone& zone) {
  if (pq().sendQuery(to.handle(), statement.c_str()) == 0) return to.last_error();
  copy_text text{.columns = columns, .count = count, .rows = rows, .zone = zone};
  // The server starts the COPY meanwhile.
  result<void> sent = text.format_next_piece();
  if (const postgres_result begun = to.next_result(); pq().resultStatus(begun.get()) != PGRES_COPY_IN) {
    const std::unexpected<error> why = to.last_error(begun.get());
    static_cast<void>(to.finish_request());
    return why;
  }
  while (sent && !text.piece.empty()) {
    const bool is_queued = pq().putCopyData(to.handle(), text.piece.data(), static_cast<int>(text.piece.size())) == 1;
    sent = is_queued ? text.format_next_piece() : to.last_error();
  }
  if (pq().putCopyEnd(to.handle(), nullptr) != 1) return fail(connection_lost, to.last_error().error().message);
  MOLDAU_TRY_ASSIGN(const postgres_result done, to.finish_request());
  MOLDAU_TRY(sent);
  if (connect::detail::parse<std::size_t>(pq().cmdTuples(done.get())) != count) {
    return fail(not_possible, "PostgreSQL: COPY didn't write all of its rows");
  }
  return {};
}

}  // namespace moldau::connectors::sql
