#include "sql/views/runner/layout_format.hpp"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <stdexcept>
#include <utility>

#include "core/values/base64.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "sql/query/enum_labels.hpp"
#include "sql/query/inference.hpp"
#include "sql/query/source_types.hpp"
#include "sql/records/schema_history.hpp"

// The structured bindings stop compiling when a struct gets a member, which must then be stored too.
namespace moldau::views {
namespace {

using nlohmann::json;

constexpr auto kind_names = std::to_array<std::string_view>(
    {"boolean", "integer", "float32", "float64", "text", "json", "bytes", "date", "time", "time_ns", "timestamp",
     "timestamp_ns", "instant", "interval", "decimal", "list", "map", "structure", "instant_ns"});
static_assert(kind_names.size() == std::to_underlying(sql::type_kind::instant_ns) + 1);
constexpr auto source_names = std::to_array<std::string_view>(
    {"partition", "offset", "timestamp", "key", "operation", "field", "headers", "value", "record"});
static_assert(source_names.size() == std::to_underlying(sql::column_source::record) + 1);

template <typename Enum>
Enum parse_name(std::span<const std::string_view> names, const json& name) {
  const auto found = std::ranges::find(names, name.get<std::string>());
  if (found == names.end()) throw std::invalid_argument("unknown name " + name.dump());
  return static_cast<Enum>(found - names.begin());
}

/// The column's type restores what JSON loses. Only a time needs its schema, which gives the unit.
json write_default(const connect::typed_value& from) {
  if (from.value.is_null()) return nullptr;
  if (!sql::time_kind_of(values::logical_type_of(from.schema).kind))
    return {{"json", values::to_json(values::to_readable(from.schema, from.value))}};
  const bool is_text = from.value.kind() == connect::value_kind::string;
  return {{"json", values::to_json(is_text ? from.value : connect::value(from.value.integer()))},
          {"time", from.schema.name()},
          {"type", std::to_underlying(from.schema.type())},
          {"is_utc", from.schema.parameter(values::utc_parameter).has_value()}};
}

connect::typed_value read_default(const json& from, sql::type_kind kind) {
  if (from.is_null()) return {};
  const connect::value parsed =
      values::parse_json(from.at("json").get<std::string>(), values::json_fractions::decimal).value();
  if (from.contains("time")) {
    const connect::schema type =
        connect::schema::of(from.at("type").get<connect::schema_type>()).named(from.at("time").get<std::string>());
    return {from.at("is_utc").get<bool>() ? type.parameter(values::utc_parameter, "true") : type, parsed};
  }
  if (kind == sql::type_kind::float32 || kind == sql::type_kind::float64) {
    const double number = parsed.text().empty() ? parsed.number() : std::stod(std::string(parsed.text()));
    return {.value = kind == sql::type_kind::float32 ? connect::value(static_cast<float>(number)) : number};
  }
  const auto bytes = kind == sql::type_kind::bytes ? values::from_base64(parsed.text()) : std::nullopt;
  return {.value = bytes ? connect::value::bytes(as_bytes(*bytes)) : parsed};
}

json write_column(const sql::column& from) {
  // Only a new definition needs `number_scale` and the rest of the history.
  const auto& [name, kind, precision, scale, children, field, default_value, may_be_backfilled, is_header, content,
               number_scale, is_declared, history] = from;
  json out = {{"name", name},
              {"kind", kind_names.at(std::to_underlying(kind))},
              {"precision", precision},
              {"scale", scale},
              {"children", json::array()},
              {"field", field},
              {"default", write_default(default_value)},
              {"may_be_backfilled", may_be_backfilled},
              {"is_header", is_header},
              {"is_declared", is_declared},
              {"content", std::to_underlying(content)},
              {"other_fields", history.other_fields},
              {"presence", std::to_underlying(history.presence)}};
  if (const std::string_view type = sql::enum_type_of(from); !type.empty()) out["enum"] = type;
  if (const std::string_view type = sql::source_type_of(from); !type.empty()) out["source_type"] = type;
  for (const sql::column& child : children) out["children"].push_back(write_column(child));
  return out;
}

sql::column read_column(const json& from) {
  sql::column out{.name = from.at("name"),
                  .kind = parse_name<sql::type_kind>(kind_names, from.at("kind")),
                  .precision = from.at("precision"),
                  .scale = from.at("scale"),
                  .field = from.at("field"),
                  .may_be_backfilled = from.at("may_be_backfilled"),
                  .is_header = from.at("is_header"),
                  .content = from.at("content").get<sql::text_content>(),
                  .is_declared = from.value("is_declared", false),
                  .history = {.other_fields = from.value("other_fields", std::vector<std::string>()),
                              .presence = from.at("presence").get<sql::column_presence>()}};
  for (const json& child : from.at("children")) out.children.push_back(read_column(child));
  out.default_value = read_default(from.at("default"), out.kind);
  sql::set_enum_type(out, from.value("enum", ""));
  sql::set_source_type(out, from.value("source_type", ""));
  return out;
}

/// The topic's subject may lack some of them.
std::vector<std::int32_t> list_schema_ids(const records::reader_options& of) {
  return of.history ? of.history->known_ids() : std::vector<std::int32_t>();
}

}  // namespace

json write_layout(const sql::topic_layout& from) {
  // The view's header has already decided the columns, and the sample is never taken again.
  [[maybe_unused]] const auto& [columns, sources, keys, values, decodes_keys, decodes_values, view_header,
                                unsampled_bytes, has_inferred_fields, key_fields] = from;
  json out = {{"columns", json::array()},
              {"key_form", records::name_of(keys.form)},
              {"value_form", records::name_of(values.form)},
              {"key_schemas", list_schema_ids(keys)},
              {"value_schemas", list_schema_ids(values)},
              {"has_inferred_fields", has_inferred_fields},
              {"decodes_keys", decodes_keys},
              {"decodes_values", decodes_values}};
  for (std::size_t i = 0; i < columns.size(); ++i)
    out["columns"].emplace_back(write_column(columns[i]))["source"] = source_names.at(std::to_underlying(sources[i]));
  return out;
}

sql::topic_layout read_layout(const json& from, std::string_view topic,
                              const std::optional<schema::registry_client>& registry) {
  const auto form = [&](const char* name) { return records::parse_form(from.at(name).get<std::string>()).value(); };
  sql::topic_layout out{.keys = {.is_key = true, .form = form("key_form"), .registry = registry},
                        .values = {.form = form("value_form"), .registry = registry},
                        .decodes_keys = from.at("decodes_keys"),
                        .decodes_values = from.at("decodes_values"),
                        .has_inferred_fields = from.at("has_inferred_fields")};
  out.keys.history =
      records::make_topic_history(out.keys, topic, from.at("key_schemas").get<std::vector<std::int32_t>>());
  out.values.history =
      records::make_topic_history(out.values, topic, from.at("value_schemas").get<std::vector<std::int32_t>>());
  for (const json& column : from.at("columns"))
    out.add(parse_name<sql::column_source>(source_names, column.at("source")), read_column(column));
  return out;
}

}  // namespace moldau::views
