#include "cdc/postgres/postgres_large_values.hpp"

#include "common/assert.hpp"

namespace moldau::connectors::cdc {

bool has_plain_placeholder(const field_type& type) {
  return type.kind == field_kind::bytes ||
         (type.kind == field_kind::text && (!type.is_array || type.logical_name.empty()));
}

value placeholder_for(const field_converter& converter, const values::value_placeholder& placeholder) {
  const std::string& text = placeholder.text();
  const field_type& type = converter.type();
  if (type.is_array && type.kind >= field_kind::int16 && type.kind <= field_kind::float64) {
    std::vector<value> numbers;
    for (const char byte : text) {
      numbers.push_back(converter.from_number(std::to_string(static_cast<signed char>(byte))).value());
    }
    return value::array(numbers);
  }
  value one;
  if (type.kind == field_kind::text) one = text;
  if (type.kind == field_kind::bytes) one = converter.from_bytes(text);
  if (type.kind == field_kind::bits) one = value::bytes(as_bytes(text));
  if (type.kind == field_kind::geometry) one = converter.from_wkb(text, {}).value();
  if (type.kind == field_kind::hstore) {
    one = converter.modes().has_hstore_maps ? placeholder.as_map() : value(placeholder.as_json());
  }
  return type.is_array && !one.is_null() ? value::array({one}) : one;
}

result<std::optional<stored_row>> read_stored_row(postgres_session& session, const relation& described,
                                                  std::span<const tuple_cell> changed,
                                                  std::span<const std::size_t> columns) {
  MOLDAU_CONNECTOR_ASSERT(changed.size() == described.columns.size());
  // Neither an inheriting table nor a newer table of the same name may answer.
  const std::string oid = std::to_string(described.oid);
  std::vector<std::string> conditions = {"(tableoid = " + oid +
                                         " OR tableoid IN (SELECT relid FROM pg_partition_tree(" + oid + ")))"};
  for (std::size_t i = 0; i < changed.size(); ++i) {
    if (!described.columns[i].is_identity || changed[i].held != tuple_cell::state::text) continue;
    conditions.push_back(postgres_name(described.columns[i].name) + " = " + postgres_literal(changed[i].text));
  }
  std::vector<std::string> names = {"xmin"};
  for (const std::size_t column : columns) names.push_back(postgres_name(described.columns.at(column).name));
  MOLDAU_TRY_ASSIGN(text_rows rows, session.query("SELECT " + join(names) + " FROM " + postgres_name(described.id) +
                                                  " WHERE " + join(conditions, " AND ") + " LIMIT 2"));
  if (rows.size() != 1) return std::nullopt;
  stored_row out{.xmin = parse<std::uint32_t>(rows[0].at(0).value_or("")).value_or(0), .cells = {}};
  out.cells.resize(changed.size());
  for (std::size_t i = 0; i < columns.size(); ++i) out.cells[columns[i]] = std::move(rows[0].at(i + 1));
  return out;
}

}  // namespace moldau::connectors::cdc
