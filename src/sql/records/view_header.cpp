#include "sql/records/view_header.hpp"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "core/values/copy_marks.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "sql/records/json_types.hpp"

namespace moldau::records {
namespace {

using connect::schema_type;
using connect::value;

value describe_view_type(const connect::schema& type) {
  if (!type) return {};
  if (type.type() == schema_type::array) return value::array({describe_view_type(type.items())});
  if (type.type() == schema_type::map)
    return value::array({describe_view_type(type.keys()), describe_view_type(type.items())});
  if (type.type() == schema_type::structure) {
    std::vector<value::entry> fields;
    for (std::size_t i = 0; i < type.field_count(); ++i)
      fields.emplace_back(type.field_name(i), describe_view_type(type.field_type(i)));
    return value::map(fields);
  }
  std::string name(find_json_type_name(type));
  if (type.name() == connect::decimal_name)
    name = fmt::format("decimal({},{})", type.parameter("connect.decimal.precision").value_or("38"), type.scale());
  // An interval's values are SQL's text, and the name "interval" stands for ISO 8601. An enum's labels and a source
  // type also follow a colon.
  if (const auto own = type.parameter(values::postgres_type_parameter)) return fmt::format("{}:{}", name, *own);
  return name.empty() ? "json" : name;
}

}  // namespace

std::string write_view_header(const view_types& from) {
  return values::to_json(connect::value::map(
      {{"name", from.name}, {"key", describe_view_type(from.key)}, {"value", describe_view_type(from.value)}}));
}

std::optional<view_types> read_view_header(std::string_view text) {
  const auto json = values::parse_json(text);
  if (!json || (*json)["value"].map_size() == 0) return std::nullopt;
  view_types out{.name = std::string((*json)["name"].text()),
                 .key = parse_json_type((*json)["key"]),
                 .value = parse_json_type((*json)["value"])};
  if (!out.value || (!out.key && !(*json)["key"].is_null())) return std::nullopt;
  return out;
}

void apply_view_types(const record_view& record, bool is_key, connect::typed_value& json) {
  const auto header = find_view_header(record.headers);
  if (!header) return;
  // Readers recognise a schema by its address, so equal headers must give the same object.
  thread_local std::string last_header;
  thread_local std::optional<view_types> last_types;
  if (*header != last_header) last_types = read_view_header(last_header = *header);
  if (!last_types) return;
  const connect::schema& type = is_key ? last_types->key : last_types->value;
  if (!type) return;
  // A view writes its dates and times as text, so a number there is another program's.
  for (std::size_t i = 0; i < std::min(type.field_count(), json.value.map_size()); ++i) {
    if (json.value.map_value(i).kind() != connect::value_kind::int64) continue;
    const values::logical_kind kind = values::logical_type_of(type.field_type(i)).kind;
    if (kind >= values::logical_kind::date && kind <= values::logical_kind::duration) return;
  }
  if (auto typed = apply_json_type(type, json.value)) json = {type, *std::move(typed)};
}

}  // namespace moldau::records
