// The part of session.hpp that puts a result into a cursor, or sends it as the data of COPY.

#include <fmt/format.h>

#include <algorithm>

#include "sql/serve/postgres/session.hpp"
#include "sql/serve/postgres/types.hpp"

namespace moldau::serve::postgres {

outcome<void> session::declare_cursor(portal& from) {
  const std::string& name = from.of->use.cursor;
  if (state_.status() == 'I') return refuse("25P01", "DECLARE CURSOR can only be used in transaction blocks");
  if (portals_.contains(name)) return refuse("42P03", fmt::format("cursor \"{}\" already exists", name));
  if (portals_.size() >= portals_max) return refuse(limit_exceeded, "too many cursors are open");
  portal& cursor = portals_[name] = {.of = from.of, .has_run = true};
  cursor.take_answer(std::move(from.answer));
  from.fields = {};
  from.columns.clear();
  from.tag = "DECLARE CURSOR";
  return {};
}

outcome<void> session::fetch_rows(portal& to, bool only_describes) {
  const query_use& use = to.of->use;
  const auto found = portals_.find(use.cursor);
  if (found == portals_.end() || found->second.of->use.kind != query_use::action::declare || !found->second.has_run ||
      !found->second.answer)
    return refuse("34000", fmt::format("cursor \"{}\" does not exist", use.cursor));
  portal& cursor = found->second;
  to.take_answer(cursor.answer);
  if (only_describes) return {};
  const std::size_t count = std::min(use.fetched_rows, cursor.answer->result.rows.size() - cursor.next_row);
  to.next_row = cursor.next_row;
  to.end_row = cursor.next_row += count;
  to.tag = fmt::format("FETCH {}", count);
  return {};
}

rt::task<outcome<void>> session::send_copy_data(portal& from) {
  const copy_format& format = from.of->use.format;
  const sql::row_batch& rows = from.answer->result.rows;
  {
    const length_prefix message(out_, 'H');
    out_ += '\0';
    append_big_endian(out_, static_cast<std::int16_t>(from.fields.size()));
    out_.append(2 * from.fields.size(), '\0');
  }
  if (format.has_header) {
    const length_prefix message(out_, 'd');
    for (const result_field& field : from.fields) format.append_field(out_, field.name, &field == from.fields.data());
    out_ += '\n';
  }
  std::string text;
  for (; from.next_row < rows.size(); ++from.next_row) {
    if (out_.size() >= flush_bytes) {
      has_ended_ = !co_await flush_();
      if (has_ended_) co_return refuse("08006", "the connection has ended");
    }
    const length_prefix message(out_, 'd');
    std::string_view cells = rows.row(from.next_row);
    for (const result_field& field : from.fields) {
      const cell_content cell = sql::take_cell(cells);
      text.clear();
      if (cell) append_text(text, field, *cell, state_.variables().time_zone());
      format.append_field(out_, cell ? cell_content(text) : std::nullopt, &field == from.fields.data());
    }
    out_ += '\n';
  }
  append_empty_message(out_, 'c');
  const length_prefix message(out_, 'C');
  append_string(out_, fmt::format("COPY {}", rows.size()));
  co_return outcome<void>();
}

}  // namespace moldau::serve::postgres
