#include "sql/engine/typed/narrow_columns.hpp"

#include <fmt/format.h>

#include <vector>

#include "sql/engine/typed/typed_results.hpp"
#include "sql/engine/vectors.hpp"
#include "sql/query/source_types.hpp"

namespace moldau::sql::duck {
namespace {

/// The made-up row of a delete event has an empty text in place of a UUID.
bool has_only_uuids(const column_buffer& of) {
  for (std::size_t row = 0; row < of.size(); ++row) {
    const std::string_view text = of.content().substr(of.starts()[row], of.starts()[row + 1] - of.starts()[row]);
    if (!text.empty() && !is_uuid_text(text)) return false;
  }
  return true;
}

}  // namespace

std::string narrow_type_text(const column& of) {
  const std::string_view type = source_type_of(of);
  return type.empty() || find_padded_length(type) > 0 ? type_text(of) : std::string(type);
}

void write_narrow_rows(duckdb_v2_factory_handle factory, batch_reader& from, std::span<const column> scanned,
                       duckdb_v2_data_chunk_handle to) {
  std::vector<owned_type> owners;
  std::vector<duckdb_v2_logical_type_handle> types;
  for (const column& one : scanned) types.push_back(owners.emplace_back(parse_type(factory, type_text(one))));
  const owned_chunk wide(get(duckdb_v2_data_chunk_create, factory, types.data(), types.size()));
  std::span<const column_buffer> buffers;
  if (!write_stored_rows(from, wide)) buffers = value_or_throw(from.read(get(duckdb_v2_data_chunk_get_capacity, to)));
  for (std::size_t i = 0; i < scanned.size(); ++i) {
    const auto source = get(duckdb_v2_data_chunk_get_vector, wide, i);
    if (!buffers.empty()) write_vector(buffers[i], source);
    bool fits = false;
    call(duckdb_v2_vector_cast, factory, source, get(duckdb_v2_data_chunk_get_vector, to, i), DUCKDB_V2_CAST_MODE_TRY,
         &fits, nullptr);
    const std::string_view type = source_type_of(scanned[i]);
    if (fits || (type == uuid_source_type && !buffers.empty() && has_only_uuids(buffers[i]))) continue;
    throw error{errc::invalid_request,
                fmt::format("a value of the column {} doesn't fit its type {}; declare a wider one, as in "
                            "topic('name', columns = {{{}: '{}'}})",
                            quote_name(scanned[i].name), type, quote_text(scanned[i].name), type_text(scanned[i]))};
  }
}

}  // namespace moldau::sql::duck
