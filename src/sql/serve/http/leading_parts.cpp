#include "sql/serve/http/leading_parts.hpp"

#include <fmt/format.h>

#include "core/values/json.hpp"
#include "sql/query/names.hpp"
#include "sql/serve/query/literals.hpp"

namespace moldau::serve {

std::optional<query_answer> look_up_leading_parts(const table_state& table, const std::string& prefix) {
  query_answer out{.result = {.fields = table.copy->shape.fields}};
  const auto mark = table.copy->rows.look_up_all({.prefixes = {prefix}},
                                                 [&](const stored_row& row) { out.result.rows.add(row.cells, 1); });
  // The engine's table has the error for an unreadable row.
  if (!mark || mark->unreadable) return std::nullopt;
  if (table.warning) out.warnings.push_back(*table.warning);
  return out;
}

result<query_request> make_leading_parts_query(std::string_view name, const table_shape& shape, std::string prefix) {
  prefix.back() = '}';
  MOLDAU_TRY_ASSIGN(const connect::value parts, values::parse_json(prefix, values::json_fractions::decimal));
  query_request out{.text = "FROM " + sql::quote_name(name)};
  for (std::size_t i = 0; i < parts.map_size(); ++i) {
    const result_field& part = shape.key_fields[i];
    MOLDAU_TRY_ASSIGN(out.arguments.emplace_back(), make_json_literal(parts.map_value(i)));
    out.text += fmt::format(" {} {}{} = {}(${})", i == 0 ? "WHERE" : "AND", shape.key_columns.empty() ? "_key." : "",
                            sql::quote_name(part.name), part.kind == result_kind::bytes ? "from_base64" : "", i + 1);
  }
  return out;
}

}  // namespace moldau::serve
