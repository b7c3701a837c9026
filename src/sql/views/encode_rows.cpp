#include <algorithm>

#include "sql/views/dataflow.hpp"

namespace moldau::views {
namespace {

void append_buffer_cell(const sql::column_buffer& from, std::size_t row, std::string& to) {
  if (std::ranges::binary_search(from.null_rows(), row)) return sql::append_cell(to, std::nullopt);
  std::string content;
  switch (from.type().kind) {
    case sql::type_kind::text:
    case sql::type_kind::json:
    case sql::type_kind::bytes:
      return sql::append_cell(to,
                              from.content().substr(from.starts()[row], from.starts()[row + 1] - from.starts()[row]));
    case sql::type_kind::structure:
      for (const sql::column_buffer& field : from.children()) append_buffer_cell(field, row, content);
      return sql::append_cell(to, content);
    case sql::type_kind::list:
      for (std::size_t i = from.starts()[row]; i < from.starts()[row + 1]; ++i)
        append_buffer_cell(from.children()[0], i, content);
      return sql::append_cell(to, content);
    case sql::type_kind::map:
      for (std::size_t i = from.starts()[row]; i < from.starts()[row + 1]; ++i) {
        std::string entry;
        for (const sql::column_buffer& part : from.children()) append_buffer_cell(part, i, entry);
        sql::append_cell(content, entry);
      }
      return sql::append_cell(to, content);
    default: {
      const std::size_t size_bytes = from.content().size() / from.size();
      return sql::append_cell(to, from.content().substr(row * size_bytes, size_bytes));
    }
  }
}

}  // namespace

void encode_rows(std::span<const sql::column_buffer> columns, sql::row_batch& to) {
  for (std::size_t row = 0; row < columns.front().size(); ++row) {
    for (const sql::column_buffer& column : columns) append_buffer_cell(column, row, to.open_row());
    to.finish_row(1);
  }
}

}  // namespace moldau::views
