#include "sql/engine/typed/typed_results.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cstring>
#include <optional>
#include <vector>

#include "sql/engine/row_cells.hpp"
#include "sql/engine/statements.hpp"

namespace moldau::sql::duck {
namespace {

using owned_fields = owned<duckdb_v2_schema_handle, duckdb_v2_schema_destroy>;

/// Fills in the field, and returns the type to which its values are cast.
std::string choose_result_type(duckdb_v2_logical_type_handle type, result_field& to) {
  using enum result_kind;
  const auto choose = [&](result_kind kind, std::string name, bool has_nanoseconds = false) {
    to.kind = kind;
    to.has_nanoseconds = has_nanoseconds;
    return name;
  };
  const auto add_child = [&](std::size_t index) {
    duckdb_v2_str name{};
    const owned_value parameter(get(duckdb_v2_logical_type_get_param, type, index, &name));
    to.children.push_back({.name = std::string(view(name))});
    return choose_result_type(owned_type(get(duckdb_v2_value_get_type, parameter)), to.children.back());
  };
  const auto number = [&](std::size_t index) {
    duckdb_v2_str name{};
    return get(duckdb_v2_value_get_utinyint, owned_value(get(duckdb_v2_logical_type_get_param, type, index, &name)));
  };
  switch (get(duckdb_v2_logical_type_get_id, type)) {
    case DUCKDB_V2_LOGICAL_TYPE_ID_INVALID:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UNKNOWN:
      return choose(unknown, "VARCHAR");
    case DUCKDB_V2_LOGICAL_TYPE_ID_BOOLEAN:
      return choose(boolean, "BOOLEAN");
    case DUCKDB_V2_LOGICAL_TYPE_ID_TINYINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UTINYINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_SMALLINT:
      return choose(int16, "SMALLINT");
    case DUCKDB_V2_LOGICAL_TYPE_ID_USMALLINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_INTEGER:
      return choose(int32, "INTEGER");
    case DUCKDB_V2_LOGICAL_TYPE_ID_UINTEGER:
    case DUCKDB_V2_LOGICAL_TYPE_ID_BIGINT:
      return choose(int64, "BIGINT");
    case DUCKDB_V2_LOGICAL_TYPE_ID_UBIGINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_HUGEINT:
      return choose(decimal, "HUGEINT");
    case DUCKDB_V2_LOGICAL_TYPE_ID_DECIMAL:
      to.precision = number(0);
      to.scale = number(1);
      return choose(decimal, fmt::format("DECIMAL({},{})", to.precision, to.scale));
    case DUCKDB_V2_LOGICAL_TYPE_ID_FLOAT:
      return choose(float32, "FLOAT");
    case DUCKDB_V2_LOGICAL_TYPE_ID_DOUBLE:
      return choose(float64, "DOUBLE");
    case DUCKDB_V2_LOGICAL_TYPE_ID_BLOB:
      return choose(bytes, "BLOB");
    case DUCKDB_V2_LOGICAL_TYPE_ID_UUID:
      return choose(uuid, "UUID");
    case DUCKDB_V2_LOGICAL_TYPE_ID_DATE:
      return choose(date, "DATE");
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIME:
      return choose(time, "TIME");
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIME_NS:
      return choose(time, "TIME_NS", true);
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_SEC:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_MS:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP:
      return choose(timestamp, "TIMESTAMP");
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_NS:
      return choose(timestamp, "TIMESTAMP_NS", true);
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_TZ:
      return choose(instant, "TIMESTAMPTZ");
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_TZ_NS:
      return choose(instant, "TIMESTAMPTZ_NS", true);
    case DUCKDB_V2_LOGICAL_TYPE_ID_INTERVAL:
      return choose(interval, "INTERVAL");
    case DUCKDB_V2_LOGICAL_TYPE_ID_LIST:
    case DUCKDB_V2_LOGICAL_TYPE_ID_ARRAY:
      return choose(list, add_child(0) + "[]");
    case DUCKDB_V2_LOGICAL_TYPE_ID_MAP: {
      const std::string key = add_child(0);
      return choose(map, fmt::format("MAP({}, {})", key, add_child(1)));
    }
    case DUCKDB_V2_LOGICAL_TYPE_ID_STRUCT: {
      std::vector<std::string> fields;
      for (std::size_t i = 0; i < get(duckdb_v2_logical_type_get_param_count, type); ++i) {
        const std::string child = add_child(i);
        fields.push_back(quote_name(to.children.back().name) + " " + child);
      }
      return fields.empty() ? choose(json, "JSON")
                            : choose(structure, fmt::format("STRUCT({})", fmt::join(fields, ", ")));
    }
    case DUCKDB_V2_LOGICAL_TYPE_ID_TUPLE:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UNION:
    case DUCKDB_V2_LOGICAL_TYPE_ID_VARIANT:
      return choose(json, "JSON");
    default:
      return view(get(duckdb_v2_logical_type_get_name, type)) == "JSON" ? choose(json, "JSON")
                                                                        : choose(text, "VARCHAR");
  }
}

/// Returns the types to which the columns are cast.
std::vector<std::string> read_result_fields(const owned_fields& from, std::vector<result_field>& to) {
  std::vector<std::string> types;
  for (std::size_t i = 0; i < get(duckdb_v2_schema_get_count, from); ++i) {
    duckdb_v2_str name{};
    const auto type = get(duckdb_v2_schema_get_field, from, i, &name);
    to.push_back({.name = std::string(view(name))});
    types.push_back(choose_result_type(type, to.back()));
  }
  return types;
}

/// `types` ends with that of the weights, which `read_rows` expects.
void append_chunk(duckdb_v2_factory_handle factory, const owned_chunk& from,
                  const std::vector<duckdb_v2_logical_type_handle>& types, row_batch& to) {
  const std::size_t rows = get(duckdb_v2_data_chunk_get_size, from);
  const owned_chunk converted(get(duckdb_v2_data_chunk_create, factory, types.data(), types.size()));
  for (std::size_t i = 0; i + 1 < types.size(); ++i) {
    const auto source = get(duckdb_v2_data_chunk_get_vector, from, i);
    call(duckdb_v2_vector_flatten, source);
    bool is_converted = false;
    call(duckdb_v2_vector_cast, factory, source, get(duckdb_v2_data_chunk_get_vector, converted, i),
         DUCKDB_V2_CAST_MODE_NORMAL, &is_converted, nullptr);
    if (!is_converted) throw error{errc::invalid_request, fmt::format("cast the result's column {} to VARCHAR", i + 1)};
  }
  const auto weights = get(duckdb_v2_data_chunk_get_vector, converted, types.size() - 1);
  call(duckdb_v2_vector_set_size, weights, rows);
  std::memset(get(duckdb_v2_vector_get_data_mutable, weights), 0, rows * sizeof(std::int64_t));
  read_rows(converted, 0, to);
}

}  // namespace

typed_result describe_typed_result(duckdb_v2_connection_handle connection, const std::string& text) {
  duckdb_v2_schema_handle columns = nullptr;
  const owned_fields parameters(get(duckdb_v2_statement_bind, connection, parse_statement(connection, text), &columns));
  typed_result out;
  read_result_fields(owned_fields(columns), out.fields);
  read_result_fields(parameters, out.parameters);
  return out;
}

typed_result read_typed_result(duckdb_v2_connection_handle connection, const owned_result& answer,
                               std::size_t bytes_max) {
  // A PIVOT knows its columns only after the first fetch.
  std::optional<owned_chunk> chunk(get(duckdb_v2_result_fetch_chunk, answer));
  typed_result out;
  std::vector<std::string> names =
      read_result_fields(owned_fields(get(duckdb_v2_result_get_schema, answer)), out.fields);
  names.emplace_back("BIGINT");
  const auto factory = get(duckdb_v2_connection_get_factory, connection);
  std::vector<owned_type> owners;
  std::vector<duckdb_v2_logical_type_handle> types;
  for (const std::string& name : names) types.push_back(owners.emplace_back(parse_type(factory, name)));
  for (; *chunk != nullptr; chunk.emplace(get(duckdb_v2_result_fetch_chunk, answer))) {
    append_chunk(factory, *chunk, types, out.rows);
    if (out.rows.size_bytes() + (out.rows.size() * 2 * sizeof(std::int64_t)) > bytes_max)
      throw error{errc::message_too_large, "the result is too large"};
  }
  return out;
}

bool write_stored_rows(batch_reader& from, duckdb_v2_data_chunk_handle to) {
  auto* const stored = dynamic_cast<stored_row_reader*>(&from);
  if (stored == nullptr) return false;
  const auto columns = stored->read_columns(get(duckdb_v2_data_chunk_get_capacity, to));
  for (std::size_t i = 0; i < columns.size(); ++i) {
    const auto vector = get(duckdb_v2_data_chunk_get_vector, to, i);
    if (columns[i].packed.empty()) {
      write_cells(columns[i].cells, vector);
    } else {
      write_packed_cells(columns[i].packed, vector);
    }
  }
  return true;
}

}  // namespace moldau::sql::duck
