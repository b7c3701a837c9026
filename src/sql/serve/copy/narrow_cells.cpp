#include "sql/serve/copy/narrow_cells.hpp"

#include "sql/query/source_types.hpp"

namespace moldau::serve {
namespace {

/// The inverse of `append_uuid`.
__uint128_t encode_uuid(std::string_view text) {
  __uint128_t number = 0;
  for (const char letter : text) {
    if (letter != '-')
      number = (number << 4U) | static_cast<unsigned>(letter <= '9' ? letter - '0' : letter - 'a' + 10);
  }
  return number ^ (__uint128_t{1} << 127U);
}

bool fits_source_type(std::string_view type, std::string_view cell) {
  if (const int bits = sql::count_integer_bits(type)) return sql::fits_integer_bits(read_number(cell), bits);
  if (const std::size_t length = sql::find_padded_length(type)) return sql::count_characters(cell) == length;
  return type != sql::uuid_source_type || sql::is_uuid_text(cell);
}

}  // namespace

result_field to_postgres_field(const sql::column& from) {
  using enum result_kind;
  const std::string_view type = sql::source_type_of(from);
  if (const int bits = sql::count_integer_bits(type))
    return {.name = from.name, .kind = bits == 16 ? int16 : bits == 32 ? int32 : int64};
  return type == sql::uuid_source_type ? result_field{.name = from.name, .kind = uuid} : to_field(from);
}

const sql::column* find_misfit(std::span<const sql::column> columns, std::string_view cells) {
  for (const sql::column& one : columns) {
    const cell_content cell = sql::take_cell(cells);
    if (cell && !fits_source_type(sql::source_type_of(one), *cell)) return &one;
  }
  return nullptr;
}

void append_narrow_cells(std::string& to, std::span<const result_field> narrow, std::string_view cells) {
  using enum result_kind;
  for (const result_field& field : narrow) {
    const cell_content cell = sql::take_cell(cells);
    if (cell && field.kind == uuid) {
      sql::append_fixed_cell(to, encode_uuid(*cell));
    } else if (cell && field.kind >= int16 && field.kind <= int64) {
      // The low bytes come first.
      sql::append_cell(to, cell->substr(0, field.kind == int16 ? 2 : field.kind == int32 ? 4 : 8));
    } else {
      sql::append_cell(to, cell);
    }
  }
}

std::optional<std::string> normalize_text(std::string_view source_type, std::string_view text) {
  if (const std::size_t length = sql::find_padded_length(source_type)) {
    text = text.substr(0, text.find_last_not_of(' ') + 1);
    return std::string(text).append(length - std::min(length, sql::count_characters(text)), ' ');
  }
  if (text.starts_with('{') && text.ends_with('}')) text = text.substr(1, text.size() - 2);
  std::string out = sql::fold_case(text);
  std::erase(out, '-');
  if (out.size() != 32) return std::nullopt;
  for (const std::size_t at : {20U, 16U, 12U, 8U}) out.insert(at, 1, '-');
  return sql::is_uuid_text(out) ? std::optional(out) : std::nullopt;
}

}  // namespace moldau::serve
