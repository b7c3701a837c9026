#include "sql/records/row_text.hpp"

#include <vector>

#include "core/values/documents.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"

namespace moldau::records {

using connect::value;

value readable_row(const connect::typed_value& content) {
  const auto change = values::read_readable_row(content);
  if (!change || content.value.is_null()) return values::to_readable(content.schema, content.value);
  if (change->operation == values::row_operation::truncate) return value::map({{"__truncated", true}});
  const value& row = change->row.value;
  if (change->operation != values::row_operation::remove || content.value.find("__deleted") != nullptr) return row;
  // The marker comes first, so that a list that cuts the row off still shows it.
  std::vector<value::entry> entries = {{"__deleted", true}};
  for (std::size_t i = 0; i < row.map_size(); ++i) {
    if (row.map_key(i).text() != "__deleted") entries.emplace_back(row.map_key(i), row.map_value(i));
  }
  return value::map(entries);
}

std::string row_text(const value& row) {
  return row.kind() == connect::value_kind::string ? std::string(row.text()) : values::to_json(row);
}

}  // namespace moldau::records
