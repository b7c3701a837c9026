#include "connect/tasks/type_header.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "core/values/copy_marks.hpp"
#include "core/values/field_path.hpp"
#include "core/values/inferred_types.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "core/values/padded_decimals.hpp"
#include "sql/records/json_types.hpp"

namespace moldau::connect {
namespace {

constexpr std::size_t known_type_headers_max = 1000;
constexpr std::string_view envelope_suffix = ".Envelope";

std::string describe_decimal_type(const schema& type) {
  const auto precision = detail::parse<std::int32_t>(type.parameter("connect.decimal.precision").value_or("0"));
  const bool has_size = type.name() == decimal_name && type.scale() != values::padded_decimal_scale &&
                        std::in_range<std::uint8_t>(type.scale()) &&
                        std::in_range<std::uint8_t>(precision.value_or(-1));
  return has_size ? fmt::format("decimal({},{})", precision.value_or(0), type.scale()) : "decimal";
}

std::string describe_text_type(const schema& type) {
  if (type.parameter("masked") || type.parameter("truncateLength")) return "string";
  if (type.parameter(values::unknown_type_parameter)) return "unknown";
  const std::string_view known = records::find_json_type_name(type);
  const std::string_view name = known == "json" ? "json_text" : known.empty() ? "string" : known;
  const auto in_postgres = type.parameter(values::postgres_type_parameter);
  return in_postgres && *in_postgres != name ? fmt::format("{}:{}", name, *in_postgres) : std::string(name);
}

/// For a time that JSON has as a count of units.
std::string describe_counted_time(const schema& type, values::logical_type logical) {
  const std::string_view unit = logical.fraction_digits == 9 ? "ns" : logical.fraction_digits == 6 ? "us" : "ms";
  switch (logical.kind) {
    case values::logical_kind::date:
      return "date";
    case values::logical_kind::time:
      return fmt::format("time({})", unit);
    case values::logical_kind::duration:
      return fmt::format("duration({})", unit);
    case values::logical_kind::local_timestamp:
      return fmt::format("timestamp({})", unit);
    default:
      if (type.name() == timestamp_name && !type.parameter(values::utc_parameter)) return "timestamp_ms";
      return fmt::format("timestamptz({})", unit);
  }
}

/// For a time that JSON has as text, so that its unit in the source doesn't matter.
std::string_view describe_time_type(const schema& type, values::logical_type logical) {
  const bool has_nanoseconds = logical.fraction_digits == 9 && type.type() != schema_type::string;
  switch (logical.kind) {
    case values::logical_kind::date:
      return "date";
    case values::logical_kind::time:
      return "time";
    case values::logical_kind::duration:
      return "duration";
    case values::logical_kind::local_timestamp:
      return has_nanoseconds ? "timestamp_ns" : "timestamp";
    default:
      return type.name() == timestamp_name && !type.parameter(values::utc_parameter) ? "timestamp_ms" : "timestamptz";
  }
}

value describe_source_type(const schema& type, bool has_iso_times) {
  if (!type) return {};
  const values::logical_type logical = values::logical_type_of(type);
  if (logical.kind == values::logical_kind::decimal) return describe_decimal_type(type);
  if (logical.kind >= values::logical_kind::date && logical.kind <= values::logical_kind::duration) {
    if (!has_iso_times && type.type() != schema_type::string) return describe_counted_time(type, logical);
    return describe_time_type(type, logical);
  }
  if (type.type() == schema_type::string) return describe_text_type(type);
  if (type.type() < schema_type::array) return records::find_json_type_name(schema::of(type.type()));
  if (type.type() == schema_type::array) return value::array({describe_source_type(type.items(), has_iso_times)});
  if (type.type() == schema_type::map) {
    return value::array(
        {describe_source_type(type.keys(), has_iso_times), describe_source_type(type.items(), has_iso_times)});
  }
  std::vector<value::entry> fields;
  for (std::size_t i = 0; i < type.field_count(); ++i) {
    const bool repeats_after = type.name().ends_with(envelope_suffix) && type.field_name(i) == "before";
    fields.emplace_back(type.field_name(i),
                        repeats_after ? value() : describe_source_type(type.field_type(i), has_iso_times));
  }
  return value::map(fields);
}

/// For each enum of the row, and each array of one: its labels in their order, by which SQL ranks it.
std::vector<value::entry> describe_enums(const schema& content) {
  std::vector<value::entry> out;
  const schema row = content.name().ends_with(envelope_suffix) ? values::find_field_type(content, "after") : content;
  for (std::size_t i = 0; row && i < row.field_count(); ++i) {
    schema type = row.field_type(i);
    if (type && type.type() == schema_type::array) type = type.items();
    if (type && type.name() == "io.debezium.data.Enum")
      out.emplace_back(row.field_name(i), type.parameter("allowed").value_or(""));
  }
  return out;
}

/// Transforms and sinks know change events and captured rows by the names of their schemas.
schema parse_value_type(const value& described, std::string_view name) {
  if (described.kind() != value_kind::map) return {};
  const bool is_event = name.ends_with(envelope_suffix);
  schema_parts parts{.type = schema_type::structure, .name = std::string(name)};
  for (std::size_t i = 0; i < described.map_size(); ++i) {
    const std::string_view field = described.map_key(i).text();
    const bool is_row = is_event && (field == "before" || field == "after");
    schema type = records::parse_json_type(is_row ? described["after"] : described.map_value(i));
    if (!type) return {};
    if (is_row && type.type() == schema_type::structure) {
      type = type.named(fmt::format("{}.Value", name.substr(0, name.size() - envelope_suffix.size())));
    }
    parts.fields.emplace_back(field, std::move(type));
  }
  return schema(parts);
}

void apply_header_type(const schema& type, typed_value& json) {
  if (!type || json.schema || json.value.kind() != value_kind::map) return;
  if (auto typed = records::apply_json_type(type, json.value)) json = {type, *std::move(typed)};
}

}  // namespace

std::string_view type_header_writer::describe(const schema& key, const schema& content, bool has_iso_times) {
  if (const auto found = known_.find({key.raw(), content.raw()}); found != known_.end()) return found->second.text;
  const auto is_structure = [](const schema& type) { return type && type.type() == schema_type::structure; };
  std::vector<value::entry> parts;
  if (is_structure(content) && !content.name().empty()) parts.emplace_back("name", content.name());
  if (is_structure(content) && content.parameter(values::inferred_schema_parameter))
    parts.emplace_back("inferred", true);
  if (is_structure(key) && !key.name().empty()) parts.emplace_back("key_name", key.name());
  if (is_structure(key)) parts.emplace_back("key", describe_source_type(key, has_iso_times));
  if (is_structure(content)) {
    parts.emplace_back("value", describe_source_type(content, has_iso_times));
    if (const auto enums = describe_enums(content); !enums.empty()) parts.emplace_back("enums", value::map(enums));
  }
  if (known_.size() >= known_type_headers_max) known_.clear();
  described_pair& made = known_[{key.raw(), content.raw()}];
  made = {key, content, parts.empty() ? std::string() : values::to_json(value::map(parts))};
  return made.text;
}

void type_header_reader::apply(std::string_view header, typed_value& key, typed_value& content) {
  auto found = known_.find(header);
  if (found == known_.end()) {
    if (known_.size() >= known_type_headers_max) known_.clear();
    const value described = values::parse_json(header).value_or(value());
    // A tombstone's header has no name, and its key must equal that of the deletion before it.
    const value& key_name = described["key_name"];
    type_pair types{.key = parse_value_type(described["key"], key_name.is_null() ? "moldau.Key" : key_name.text()),
                    .content = parse_value_type(described["value"], described["name"].text())};
    if (types.content && described["inferred"] == value(true)) {
      types.content = types.content.parameter(values::inferred_schema_parameter, "true");
    }
    found = known_.emplace(header, std::move(types)).first;
  }
  apply_header_type(found->second.key, key);
  apply_header_type(found->second.content, content);
}

}  // namespace moldau::connect
