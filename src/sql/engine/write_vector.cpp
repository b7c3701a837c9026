#include <cstring>

#include "sql/engine/vectors.hpp"

namespace moldau::sql::duck {
namespace {

void write_strings(const column_buffer& from, duckdb_v2_vector_handle to) {
  auto* const strings = static_cast<duckdb_v2_bytes*>(get(duckdb_v2_vector_get_data_mutable, to));
  auto* const heap = reinterpret_cast<char*>(
      get(duckdb_v2_arena_allocate, get(duckdb_v2_vector_get_arena, to), from.content().size() + 1));
  from.content().copy(heap, from.content().size());
  for (std::size_t row = 0; row < from.size(); ++row) {
    char* const text = heap + from.starts()[row];
    const auto length = static_cast<std::uint32_t>(from.starts()[row + 1] - from.starts()[row]);
    auto& stored = strings[row].value;
    if (length <= sizeof stored.inlined.inlined) {
      stored.inlined = {.length = length};
      std::memcpy(stored.inlined.inlined, text, length);
    } else {
      stored.pointer = {.length = length, .ptr = text};
      std::memcpy(stored.pointer.prefix, text, sizeof stored.pointer.prefix);
    }
  }
}

void write_children(const column_buffer& from, duckdb_v2_vector_handle to) {
  for (std::size_t i = 0; i < from.children().size(); ++i) {
    write_vector(from.children()[i], get(duckdb_v2_vector_get_child, to, i));
  }
}

void write_lists(const column_buffer& from, duckdb_v2_vector_handle to) {
  auto* const lists = static_cast<duckdb_v2_list_entry*>(get(duckdb_v2_vector_get_data_mutable, to));
  for (std::size_t row = 0; row < from.size(); ++row) {
    lists[row] = {.offset = from.starts()[row], .length = from.starts()[row + 1] - from.starts()[row]};
  }
  if (from.type().kind == type_kind::list) return write_children(from, to);
  const auto entries = get(duckdb_v2_vector_get_child, to, 0);
  call(duckdb_v2_vector_set_size, entries, from.starts().back());
  write_children(from, entries);
}

}  // namespace

void write_vector(const column_buffer& from, duckdb_v2_vector_handle to) {
  call(duckdb_v2_vector_set_size, to, from.size());
  if (from.size() == 0) return;
  switch (from.type().kind) {
    case type_kind::text:
    case type_kind::json:
    case type_kind::bytes:
      write_strings(from, to);
      break;
    case type_kind::list:
    case type_kind::map:
      write_lists(from, to);
      break;
    case type_kind::structure:
      write_children(from, to);
      break;
    default:
      std::memcpy(get(duckdb_v2_vector_get_data_mutable, to), from.content().data(), from.content().size());
  }
  for (const std::size_t row : from.null_rows()) call(duckdb_v2_vector_set_null, to, row);
}

}  // namespace moldau::sql::duck
