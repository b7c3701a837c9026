#include "documents.hpp"

#include <fnmatch.h>

#include <algorithm>
#include <map>
#include <optional>

#include "common/calendar_types.hpp"
#include "core/values/field_path.hpp"
#include "core/values/json.hpp"
#include "core/values/unlikely_times.hpp"
#include "core/values/written_numbers.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::connectors::search {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// A longer id has the cluster refuse the whole bulk request.
constexpr std::size_t id_bytes_max = 512;

bool ignores_keys_of(std::string_view topic, const search_options& options) {
  return options.ignores_keys || std::ranges::count(options.topics_without_keys, topic) > 0;
}

bool has_integer_kind(const value& one) {
  const value_kind kind = one.kind();
  return kind == value_kind::int8 || kind == value_kind::int16 || kind == value_kind::int32 ||
         kind == value_kind::int64;
}

/// Other kinds of keys have more than one way to be written. They get their readable form, which is
/// JSON for a key of several fields.
result<value> key_for_id(const record& one) {
  if (one.key.is_null() || has_integer_kind(one.key) || one.key.kind() == value_kind::string) {
    return one.key;
  }
  value readable = values::to_readable(one.key_schema ? one.key_schema : one.key.type(), one.key);
  if (readable.kind() == value_kind::string) return readable;
  std::string json;
  MOLDAU_TRY(values::append_json(json, readable));
  return value(json);
}

result<std::string> id_for(const record& one, const search_options& options, id_topic named) {
  if (ignores_keys_of(one.topic, options)) {
    return (named == id_topic::routed ? one.topic : one.original_topic) + "+" +
           std::to_string(one.partition.value_or(one.original_partition)) + "+" + std::to_string(one.offset);
  }
  MOLDAU_TRY_ASSIGN(const value key, key_for_id(one));
  if (has_integer_kind(key)) return std::to_string(key.integer());
  switch (key.kind()) {
    case value_kind::string:
      if (key.text().empty()) return bad_data("The key, which is the document's id, is empty");
      if (key.text().size() > id_bytes_max) {
        return bad_data("The key has " + std::to_string(key.text().size()) +
                        " bytes, but a document's id may have at most " + std::to_string(id_bytes_max));
      }
      if (!is_utf8(key.text())) return bad_data("The key, which is the document's id, isn't UTF-8");
      return std::string(key.text());
    case value_kind::null:
      return bad_data("The record has no key, which is the document's id (key.ignore=true takes the offset)");
    default:
      return bad_data("The key is neither text nor a whole number, and so can't be the document's id");
  }
}

result<std::string> version_of(const record& one, const search_options& options) {
  if (options.version_header.empty()) return std::to_string(one.offset);
  for (const header& each : one.headers) {
    if (each.name != options.version_header) continue;
    const bool is_number = has_integer_kind(each.value) || each.value.kind() == value_kind::timestamp;
    const std::string_view text = each.value.kind() == value_kind::string ? each.value.text() : "";
    const auto number = is_number ? each.value.integer() : connect::detail::parse<std::int64_t>(text).value_or(-1);
    if (number >= 0) return std::to_string(number);
  }
  return bad_data("The header " + options.version_header + " has no whole number of 0 or more");
}

/// The default format of a date field takes the milliseconds of some times near 1970, such as -86400000, for a year.
bool looks_like_year(const value& one) {
  if (one.kind() != value_kind::date && one.kind() != value_kind::timestamp) return false;
  const std::int64_t ms = one.integer() * (one.kind() == value_kind::date ? 86'400'000 : 1);
  return ms > -10'000'000'000 && ms < 10'000 && (ms <= -1000 || ms >= 1000);
}

/// Writes a date or a timestamp in a form that a field with this `format` reads.
value to_date_format(const schema& type, const value& one, std::string_view format) {
  if (looks_like_year(one)) {
    if (!format.empty()) return one;
    return values::to_readable(one.kind() == value_kind::date ? schema::date() : schema::timestamp(), one);
  }
  const bool needs_ms = format.contains("epoch_millis") && !format.contains("date_optional_time");
  if (needs_ms && is_calendar_type(type) && one.kind() != value_kind::string) {
    const auto time = values::read_time(values::logical_type_of(type), one);
    if (const auto ms = time ? time->count(3) : std::nullopt) return *ms;
    if (const auto ns = time ? time->count(9) : std::nullopt; ns && (*ns / 1'000'000) != 0) {
      std::string digits = std::to_string(*ns);
      return digits.insert(digits.size() - 6, ".");
    }
  }
  return to_text_or_ms(type, one);
}

/// The mapping that a field has, or that a dynamic template will give it by its name.
value field_mapping(const value& parent, const std::string& name, const value& templates) {
  if (const value* const own = parent["properties"].find(name)) return *own;
  for (const value& each : templates.items()) {
    const value rule = each.map_size() == 1 ? each.map_value(0) : value();
    if (fnmatch(std::string(rule["match"].text()).c_str(), name.c_str(), 0) == 0) return rule["mapping"];
  }
  return {};
}

/// A field of the type `date` would take any number for milliseconds.
value with_dates(const schema& type, const value& one, const value& mapping, const value& templates) {
  if (mapping.is_null() && templates.is_null()) return one;
  if (one.items().empty()) {
    const bool is_date = mapping["type"].text().starts_with("date") && !mapping["format"].text().contains("micros");
    return is_date ? to_date_format(type, one, mapping["format"].text()) : one;
  }
  std::vector<value> items(one.items().begin(), one.items().end());
  for (std::size_t i = 0; i < items.size(); ++i) {
    const schema part = one.type() ? one.type().field_type(i) : type ? type.items() : type;
    if (items[i].items().empty() && !is_calendar_type(part) && !looks_like_year(items[i])) continue;
    const value own = one.type() ? field_mapping(mapping, std::string(one.type().field_name(i)), templates) : mapping;
    items[i] = with_dates(part, items[i], own, templates);
  }
  return one.type() ? value::structure(one.type(), items) : value::array(items);
}

bool is_text_field(std::string_view field_type) {
  return field_type.contains("text") || field_type.contains("keyword") || field_type == "wildcard";
}

value to_typed_decimal(const schema& type, const value& one, const value& mapping) {
  if (!mapping["properties"].is_null()) return one;
  value number = values::to_readable(type, one);
  // The cluster would map a first whole number as `long`, and then cut the fractions of later ones.
  const bool may_have_fraction = type.name() != decimal_name || type.scale() > 0;
  if (!mapping.is_null() || !may_have_fraction || number.kind() != value_kind::decimal || number.scale() > 0) {
    return number;
  }
  return parse_decimal(decimal_text(number), 1).value_or(number);
}

/// ISO 8601 text, unless the field's mapping can't read it.
value to_typed_time(const schema& type, const value& one, const value& mapping) {
  const std::string_view field_type = mapping["type"].text();
  const std::string_view format = mapping["format"].text();
  if (mapping.is_null() || is_text_field(field_type)) return values::to_readable(type, one);
  if (!field_type.starts_with("date") || !is_calendar_type(type) || format.contains("micros")) return one;
  const bool reads_text = format.empty() || format.contains("date_optional_time");
  return reads_text ? values::to_readable(type, one) : to_date_format(type, one, format);
}

/// Gives dates, times and decimals a form that needs no schema. Nothing if the value has none of them.
std::optional<value> with_types(const schema& given, const value& one, const value& mapping, const value& templates) {
  if (one.is_null()) return std::nullopt;
  const schema type = type_or_own(given, one);
  using enum values::logical_kind;
  const values::logical_kind kind = values::logical_type_of(type).kind;
  if (kind == json || kind == uuid) return std::nullopt;
  if (kind == decimal) return to_typed_decimal(type, one, mapping);
  if (kind != none) return to_typed_time(type, one, mapping);

  const auto convert_field = [&](std::string_view name, const schema& part, const value& item) -> std::optional<value> {
    const bool is_plain =
        item.items().empty() && item.map_size() == 0 && values::logical_type_of(type_or_own(part, item)).kind == none;
    if (is_plain) return std::nullopt;
    return with_types(part, item, field_mapping(mapping, std::string(name), templates), templates);
  };
  const schema item_type = type ? type.items() : type;
  if (one.kind() == value_kind::map) {
    std::vector<value::entry> entries;
    for (std::size_t i = 0; i < one.map_size(); ++i) {
      auto changed = convert_field(one.map_key(i).text(), item_type, one.map_value(i));
      if (!changed) continue;
      for (std::size_t k = entries.size(); k < one.map_size(); ++k)
        entries.emplace_back(one.map_key(k), one.map_value(k));
      entries[i].second = *std::move(changed);
    }
    return entries.empty() ? std::nullopt : std::optional(value::map(entries));
  }
  std::vector<value> items;
  for (std::size_t i = 0; i < one.items().size(); ++i) {
    auto changed = one.type() ? convert_field(one.type().field_name(i), one.type().field_type(i), one.items()[i])
                              : with_types(item_type, one.items()[i], mapping, templates);
    if (!changed) continue;
    if (items.empty()) items.assign(one.items().begin(), one.items().end());
    items[i] = *std::move(changed);
  }
  if (items.empty()) return std::nullopt;
  return one.type() ? value::structure(one.type(), items) : value::array(items);
}

/// Sets `@timestamp`, which a data stream needs.
result<void> add_time(std::string& document, const record& one, const search_options& options, bulk_item& item) {
  const auto& names = options.timestamp_fields;
  const auto name = std::ranges::find_if(names, [&](const std::string& each) { return !one.value[each].is_null(); });
  const std::string_view field = name == names.end() ? "@timestamp" : std::string_view(*name);
  if (values::logical_type_of(values::find_field_type(one.value.type(), field)).kind == values::logical_kind::none &&
      has_integer_kind(one.value[field])) {
    item.unlikely_time = values::describe_unlikely_time(one.value[field].integer(), 1'000'000, field);
  }
  if (one.value.find("@timestamp") != nullptr && name == names.end()) return {};
  const value time = name == names.end()
                         ? value(one.timestamp_ms.value_or(0))
                         : to_text_or_ms(values::find_field_type(one.value.type(), *name), one.value[*name]);
  std::string member = "\"@timestamp\":";
  MOLDAU_TRY(values::append_json(member, time, {.has_dates_in_ms = true}));
  if (one.value.find("@timestamp") == nullptr) {
    document.insert(1, member + (document == "{}" ? "" : ","));
    return {};
  }
  // The parser keeps the last of two members with one name.
  MOLDAU_TRY_ASSIGN(const value replaced,
                    values::parse_record_json(document.insert(document.size() - 1, "," + member)));
  document = values::to_json(replaced);
  return {};
}

void append_mapping(std::string& to, const schema& type) {
  const auto simple = [&](const std::string& kind) { to += R"({"type":")" + kind + "\"}"; };
  using enum values::logical_kind;
  const values::logical_kind logical = values::logical_type_of(type).kind;
  if (logical == decimal) {
    // The keyword finds a number with more digits than a double has.
    to += R"({"type":"double","fields":{"keyword":{"type":"keyword","ignore_above":256}}})";
    return;
  }

  if (logical == time || logical == duration) return simple("keyword");

  if (is_calendar_type(type)) {
    // Otherwise the index would refuse a row with PostgreSQL's "infinity".
    to += R"({"type":"date","ignore_malformed":true})";
    return;
  }
  if (type.type() == schema_type::string) {
    to += R"({"type":"text","fields":{"keyword":{"type":"keyword","ignore_above":256}}})";
    return;
  }
  // The source's column may be widened later, but a mapping can't be.
  if (type.type() >= schema_type::int8 && type.type() <= schema_type::int32) return simple("long");
  if (type.type() == schema_type::array && type.items()) return append_mapping(to, type.items());
  // A map's names are only known when the documents come.
  static const std::map<schema_type, std::string> field_types{
      {schema_type::boolean, "boolean"}, {schema_type::int64, "long"},   {schema_type::float32, "float"},
      {schema_type::float64, "double"},  {schema_type::bytes, "binary"}, {schema_type::array, "object"},
      {schema_type::map, "object"}};
  if (type.type() != schema_type::structure) return simple(field_types.at(type.type()));
  to += "{\"properties\":{";
  for (std::size_t i = 0; i < type.field_count(); ++i) {
    if (i > 0) to += ',';
    values::append_json_string(to, type.field_name(i));
    to += ':';
    append_mapping(to, type.field_type(i));
  }
  to += "}}";
}

}  // namespace

schema type_or_own(const schema& type, const value& one) {
  if (type) return type;
  if (one.kind() == value_kind::date) return schema::date();
  if (one.kind() == value_kind::time) return schema::time();
  return one.kind() == value_kind::timestamp ? schema::timestamp() : one.type();
}

offset_use use_of_offsets(std::string_view topic, const search_options& options) {
  if (options.has_generated_ids && !options.upserts) return offset_use::none;
  if (ignores_keys_of(topic, options)) return offset_use::ids;
  const bool has_versions = options.has_versions && options.data_stream.empty() && !options.upserts;
  return has_versions && options.version_header.empty() ? offset_use::versions : offset_use::none;
}

std::string index_for(std::string_view topic, const search_options& options) {
  if (const auto found = options.resources.find(topic); found != options.resources.end()) return found->second;
  std::string out(topic);
  if (!options.data_stream.empty()) {
    out = options.data_stream;
    if (const auto at = out.find("${topic}"); at != std::string::npos) out.replace(at, 8, topic);
  }
  for (char& one : out) one = one >= 'A' && one <= 'Z' ? static_cast<char>(one + 32) : one;
  if (out.starts_with('-') || out.starts_with('_')) out.erase(0, 1);
  out.resize(std::min<std::size_t>(out.size(), 255));
  if (out == ".") return "dot";
  return out == ".." ? "dotdot" : out;
}

result<bulk_item> item_for(const record& one, const search_options& options, const index_layout& layout) {
  bulk_item out{.from = &one, .index = index_for(one.topic, options), .id = {}, .lines = {}};
  const bool is_delete = one.value.is_null();
  const bool is_stream = !options.data_stream.empty();
  const char* const operation = is_delete ? "delete" : is_stream ? "create" : options.upserts ? "update" : "index";
  std::string& to = out.lines;
  to = "{\"" + std::string(operation) + "\":{\"_index\":";
  values::append_json_string(to, out.index);
  if (!options.has_generated_ids || is_delete || options.upserts) {
    MOLDAU_TRY_ASSIGN(out.id, id_for(one, options, layout.ids));
    to += ",\"_id\":";
    values::append_json_string(to, out.id);
    out.has_offset_in_id = ignores_keys_of(one.topic, options);
    // Merged documents have the cluster's own versions, which an offset can't be compared with.
    if (options.has_versions && !out.has_offset_in_id && !is_stream && !options.upserts) {
      MOLDAU_TRY_ASSIGN(const std::string version, version_of(one, options));
      // The same offset is the same record, or else one of a newer topic.
      const char* const comparison = options.version_header.empty() ? "external_gte" : "external";
      to += ",\"version\":" + version + ",\"version_type\":\"" + comparison + "\"";
      out.has_version = true;
    }
  }
  if (options.upserts && !is_delete) to += ",\"retry_on_conflict\":5";
  to += "}}\n";
  if (is_delete) return out;

  if (one.value.kind() != value_kind::structure && one.value.kind() != value_kind::map) {
    return bad_data("The value is no structure or map, and so no document");
  }
  std::string document;
  const value& templates = layout.mapping["dynamic_templates"];
  const value row = options.keeps_types
                        ? with_types(one.value_schema, one.value, layout.mapping, templates).value_or(one.value)
                        : with_dates(one.value_schema, one.value, layout.mapping, templates);
  MOLDAU_TRY(
      values::append_json(document, row, {.has_dates_in_ms = true, .has_compact_maps = options.has_compact_maps}));
  if (!document.starts_with('{'))
    return bad_data("The value is a map that isn't written as an object, and so no document");
  if (is_stream) MOLDAU_TRY(add_time(document, one, options, out));
  to += options.upserts ? "{\"doc\":" + document + ",\"doc_as_upsert\":true}\n" : document + "\n";
  return out;
}

std::string field_mapping_for(const schema& type) {
  std::string out;
  append_mapping(out, type);
  return out;
}

}  // namespace moldau::connectors::search
