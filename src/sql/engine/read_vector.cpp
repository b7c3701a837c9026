#include <span>

#include "core/values/written_numbers.hpp"
#include "moldau/connect/decimal.hpp"
#include "sql/engine/vectors.hpp"

namespace moldau::sql::duck {
namespace {

using connect::value;
using value_list = std::vector<value>;

/// Calls `convert(data, row)` for each row that isn't null.
template <typename Stored, typename Convert>
value_list convert_rows(duckdb_v2_vector_handle from, const Convert& convert) {
  call(duckdb_v2_vector_flatten, from);
  const duckdb_v2_vector_view rows = get(duckdb_v2_vector_get_view, from);
  value_list out(rows.count);
  for (std::size_t row = 0; row < out.size(); ++row) {
    if (rows.validity == nullptr || ((rows.validity[row / 64] >> (row % 64)) & 1U) != 0) {
      out[row] = convert(static_cast<const Stored*>(rows.data), row);
    }
  }
  return out;
}

template <typename Stored>
value_list read_fixed(duckdb_v2_vector_handle from) {
  return convert_rows<Stored>(from, [](const Stored* stored, std::size_t row) { return value(stored[row]); });
}

using text_converter = value (*)(std::string_view);

value_list read_strings(duckdb_v2_vector_handle from, text_converter convert) {
  return convert_rows<duckdb_v2_bytes>(from, [&](const duckdb_v2_bytes* strings, std::size_t row) {
    const auto& stored = strings[row].value;
    const std::size_t length = stored.inlined.length;
    return convert({length <= sizeof stored.inlined.inlined ? stored.inlined.inlined : stored.pointer.ptr, length});
  });
}

value_list read_cast(duckdb_v2_factory_handle factory, duckdb_v2_vector_handle from, std::string_view type_name,
                     text_converter convert) {
  const owned_type type = parse_type(factory, type_name);
  const duckdb_v2_logical_type_handle types[] = {type};
  const owned_chunk chunk(get(duckdb_v2_data_chunk_create, factory, types, 1));
  const auto texts = get(duckdb_v2_data_chunk_get_vector, chunk, 0);
  bool is_converted = false;
  call(duckdb_v2_vector_cast, factory, from, texts, DUCKDB_V2_CAST_MODE_NORMAL, &is_converted, nullptr);
  return read_strings(texts, convert);
}

value from_json_text(std::string_view text) {
  return value_or_throw(values::parse_record_json(text));
}

/// DuckDB writes `2026-01-31 12:00:00+01`. Infinities and years before the common era stay as they are.
value to_iso_timestamp(std::string_view text) {
  std::string out(text);
  const std::size_t space = out.find(' ');
  if (space == std::string::npos || space != out.rfind(' ')) return out;
  out[space] = 'T';
  if (out.ends_with("+00")) return out.replace(out.size() - 3, 3, "Z");
  return out.find_last_of("+-") == out.size() - 3 ? out + ":00" : out;
}

value_list read_child(duckdb_v2_factory_handle factory, duckdb_v2_vector_handle from, std::size_t index) {
  call(duckdb_v2_vector_flatten, from);
  return read_values(factory, get(duckdb_v2_vector_get_child, from, index));
}

value_list read_structures(duckdb_v2_factory_handle factory, duckdb_v2_vector_handle from, const owned_type& type) {
  std::vector<value::entry> entries;
  std::vector<value_list> fields;
  for (std::size_t i = 0; i < get(duckdb_v2_vector_get_child_count, from); ++i) {
    duckdb_v2_str name{};
    const owned_value field_type(get(duckdb_v2_logical_type_get_param, type, i, &name));
    entries.emplace_back(view(name), value());
    fields.push_back(read_child(factory, from, i));
  }
  return convert_rows<void>(from, [&](const void*, std::size_t row) {
    for (std::size_t i = 0; i < fields.size(); ++i) entries[i].second = fields[i].at(row);
    return value::map(entries);
  });
}

value_list read_lists(duckdb_v2_factory_handle factory, duckdb_v2_vector_handle from, bool is_map) {
  const value_list items = read_child(factory, from, 0);
  return convert_rows<duckdb_v2_list_entry>(from, [&](const duckdb_v2_list_entry* lists, std::size_t row) {
    const auto list = std::span(items).subspan(lists[row].length == 0 ? 0 : lists[row].offset, lists[row].length);
    if (!is_map) return value::array(list);
    std::vector<value::entry> entries;
    for (const value& entry : list) entries.emplace_back(entry.map_value(0), entry.map_value(1));
    return value::map(entries);
  });
}

}  // namespace

std::vector<connect::value> read_texts(duckdb_v2_factory_handle factory, duckdb_v2_vector_handle from) {
  return read_cast(factory, from, "VARCHAR", [](std::string_view text) { return value(text); });
}

std::vector<connect::value> read_values(duckdb_v2_factory_handle factory, duckdb_v2_vector_handle from) {
  const owned_type type(get(duckdb_v2_vector_get_logical_type, from));
  switch (const auto id = get(duckdb_v2_logical_type_get_id, type)) {
    case DUCKDB_V2_LOGICAL_TYPE_ID_BOOLEAN:
      return read_fixed<bool>(from);
    case DUCKDB_V2_LOGICAL_TYPE_ID_INTEGER:
      return read_fixed<std::int32_t>(from);
    case DUCKDB_V2_LOGICAL_TYPE_ID_BIGINT:
      return read_fixed<std::int64_t>(from);
    case DUCKDB_V2_LOGICAL_TYPE_ID_FLOAT:
      return read_fixed<float>(from);
    case DUCKDB_V2_LOGICAL_TYPE_ID_DOUBLE:
      return read_fixed<double>(from);
    case DUCKDB_V2_LOGICAL_TYPE_ID_TINYINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_SMALLINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_HUGEINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UTINYINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_USMALLINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UINTEGER:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UBIGINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UHUGEINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_BIGNUM:
    case DUCKDB_V2_LOGICAL_TYPE_ID_DECIMAL:
      return read_cast(factory, from, "VARCHAR",
                       [](std::string_view text) { return value_or_throw(connect::parse_decimal(text)); });
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_SEC:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_MS:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_NS:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_TZ:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_TZ_NS:
      return read_cast(factory, from, "VARCHAR", to_iso_timestamp);
    case DUCKDB_V2_LOGICAL_TYPE_ID_BLOB:
      return read_strings(from, [](std::string_view text) { return value::bytes(as_bytes(text)); });
    case DUCKDB_V2_LOGICAL_TYPE_ID_STRUCT:
      return read_structures(factory, from, type);
    case DUCKDB_V2_LOGICAL_TYPE_ID_LIST:
    case DUCKDB_V2_LOGICAL_TYPE_ID_MAP:
      return read_lists(factory, from, id == DUCKDB_V2_LOGICAL_TYPE_ID_MAP);
    case DUCKDB_V2_LOGICAL_TYPE_ID_ARRAY:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TUPLE:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UNION:
    case DUCKDB_V2_LOGICAL_TYPE_ID_VARIANT:
      return read_cast(factory, from, "JSON", from_json_text);
    default:
      if (view(get(duckdb_v2_logical_type_get_name, type)) == "JSON") return read_strings(from, from_json_text);
      return read_texts(factory, from);
  }
}

}  // namespace moldau::sql::duck
