#include "core/schema/client/json_logical_types.hpp"

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "core/values/base64.hpp"
#include "core/values/logical_types.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::schema {
namespace {

/// The converters write an optional type as a choice between it and null.
const connect::value& without_null_branch(const connect::value& described) {
  const auto branches = described["oneOf"].items();
  if (branches.size() != 2) return described;
  if (branches[0]["type"].text() == "null") return branches[1];
  return branches[1]["type"].text() == "null" ? branches[0] : described;
}

connect::value read_base64_decimal(const connect::value& digits, std::int64_t scale, const connect::value& otherwise) {
  const auto bytes = values::from_base64(digits.text());
  if (!bytes || bytes->empty() || !std::in_range<std::int16_t>(scale)) return otherwise;
  const auto own_scale = static_cast<std::int32_t>(scale);
  return values::to_readable(connect::schema::decimal(own_scale), connect::value::decimal(as_bytes(*bytes), own_scale));
}

}  // namespace

connect::value to_readable_json(const connect::value& described, const connect::value& json) {
  if (described.is_null() || json.is_null()) return json;
  const connect::value& own = without_null_branch(described);
  const std::string_view title = own["title"].text();
  if (title == connect::decimal_name) {
    const auto scale = connect::detail::parse<std::int32_t>(own["connect.parameters"]["scale"].text());
    return scale ? read_base64_decimal(json, *scale, json) : json;
  }
  if (title == "io.debezium.data.VariableScaleDecimal") {
    return read_base64_decimal(json["value"], json["scale"].integer(), json);
  }
  if (json.kind() == connect::value_kind::array) {
    std::vector<connect::value> items(json.items().begin(), json.items().end());
    for (connect::value& item : items) item = to_readable_json(own["items"], item);
    return connect::value::array(items);
  }
  if (json.kind() == connect::value_kind::map) {
    std::vector<connect::value::entry> entries(json.map_size());
    for (std::size_t i = 0; i < entries.size(); ++i) {
      const connect::value* const member = own["properties"].find(json.map_key(i).text());
      entries[i] = {json.map_key(i),
                    to_readable_json(member != nullptr ? *member : own["additionalProperties"], json.map_value(i))};
    }
    return connect::value::map(entries);
  }
  if (!title.starts_with("org.apache.kafka.connect.data.") && !title.starts_with("io.debezium.time.")) return json;
  const connect::schema number =
      own["connect.type"].text() == "int32" ? connect::schema::int32() : connect::schema::int64();
  const bool is_text = json.kind() == connect::value_kind::string;
  return values::to_readable((is_text ? connect::schema::string() : number).named(title), json);
}

}  // namespace moldau::schema
