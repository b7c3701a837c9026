#include "connect/transforms/fields.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "connect/transforms/nested_fields.hpp"
#include "connect/transforms/unavailable.hpp"
#include "core/values/common_settings.hpp"
#include "core/values/copy_marks.hpp"
#include "core/values/field_path.hpp"
#include "core/values/logical_types.hpp"
#include "core/values/marked_times.hpp"
#include "core/values/numbers.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connect {
namespace {

/// Errors: `bad_data` for two entries of one name, of which Java would drop one.
result<value> map_of_distinct(const std::vector<value::entry>& entries) {
  std::set<std::string_view> names;
  for (const auto& [name, content] : entries) {
    if (!names.insert(name.text()).second) return duplicate_field(name.text());
  }
  return value::map(entries);
}

result<std::string_view> field_name_at(const value& map, std::size_t index) {
  if (map.map_key(index).kind() != value_kind::string) return bad_data("Only maps with text keys are supported");
  return map.map_key(index).text();
}

/// Debezium's decimal without a fixed scale is a structure, but one value.
bool is_decimal_structure(const schema& type) {
  return type && type.type() == schema_type::structure &&
         values::logical_type_of(type).kind == values::logical_kind::decimal;
}

result<value> name_masked_field(result<value> masked, std::string_view name) {
  if (!masked) masked.error().message += fmt::format(", in the field '{}'", name);
  return masked;
}

config_key field_key(std::string name, std::string doc, bool is_required = false) {
  return {.name = std::move(name), .is_required = is_required, .doc = std::move(doc)};
}
config_key list_key(std::string name, std::string doc, bool is_required = false) {
  return {.name = std::move(name),
          .type = config_type::list,
          .is_required = is_required,
          .default_value = is_required ? std::nullopt : std::optional<std::string>(""),
          .importance = is_required ? importance::high : importance::medium,
          .doc = std::move(doc),
          .check = is_required ? check_not_empty : nullptr};
}

}  // namespace

config_definition replace_field::definition() {
  config_key renames = list_key("renames", "Old and new names: a:b,c:d.");
  renames.check = [](std::string_view text) -> std::string {
    replace_field alone;
    const auto done = alone.configure(settings({}, {{"renames", std::string(text)}}));
    return done ? "" : done.error().message;
  };
  return {list_key("exclude", "Fields to leave out."),
          list_key("include", "Fields to keep; empty: all."),
          std::move(renames),
          replace_null_key(),
          list_key("blacklist", "The older name of exclude."),
          list_key("whitelist", "The older name of include.")};
}
result<void> replace_field::configure(const settings& with) {
  // Kafka 4 ignores the older names, which would let fields through that were meant to be removed.
  for (const auto& [key, older_key, names] :
       {std::tuple("exclude", "blacklist", &excluded_), std::tuple("include", "whitelist", &included_)}) {
    for (std::string& name : with.list(with.text(key).empty() ? older_key : key)) names->insert(std::move(name));
  }
  for (const std::string& one : with.list("renames")) {
    const auto colon = one.find(':');
    if (colon == std::string::npos || colon == 0 || colon + 1 == one.size() || colon != one.rfind(':')) {
      return fail(errc::invalid_argument, fmt::format("Invalid rename mapping: {}", one));
    }
    renames_[one.substr(0, colon)] = one.substr(colon + 1);
  }
  for (const std::string& name : excluded_) {
    if (name.contains('.')) nested_.try_emplace(name);
  }
  replaces_null_ = with.flag("replace.null.with.default");
  return {};
}
result<typed_value> replace_field::remove_nested(typed_value part) {
  for (auto& [path, schemas] : nested_) {
    if (part.schema) {
      const auto make_schema = [&] { return remove_at_path(part.schema, path).parts(); };
      MOLDAU_TRY_ASSIGN(part.schema, schemas.get(part.schema, make_schema));
    }
    part.value = remove_at_path(part.schema, part.value, path);
  }
  return part;
}
bool replace_field::keeps(std::string_view name) const {
  return !excluded_.contains(name) && (included_.empty() || included_.contains(name));
}
std::string replace_field::renamed(std::string_view name) const {
  const auto found = renames_.find(name);
  return found == renames_.end() ? std::string(name) : found->second;
}
result<typed_value> replace_field::change(typed_value part, record&) {
  if (part.value.is_null()) return part;
  MOLDAU_TRY(need_fields(part));
  MOLDAU_TRY_ASSIGN(part, remove_nested(std::move(part)));
  if (!part.schema) {
    std::vector<value::entry> entries;
    for (std::size_t i = 0; i < part.value.map_size(); ++i) {
      MOLDAU_TRY_ASSIGN(const std::string_view name, field_name_at(part.value, i));
      if (keeps(name)) entries.emplace_back(renamed(name), part.value.map_value(i));
    }
    MOLDAU_TRY_ASSIGN(part.value, renames_.empty() ? result<value>(value::map(entries)) : map_of_distinct(entries));
    return part;
  }
  // As in Kafka, a field that only happens to have the new name doesn't stand in for the missing one.
  for (const auto& [old_name, new_name] : renames_) {
    if (!part.schema.index_of(old_name) && part.schema.index_of(new_name) && keeps(new_name) &&
        !renames_.contains(new_name)) {
      return bad_data(fmt::format("{} is not a valid field name", old_name));
    }
  }
  const auto make_schema = [&] {
    schema_parts parts = basics_of(part.schema);
    for (std::size_t i = 0; i < part.schema.field_count(); ++i) {
      const std::string_view name = part.schema.field_name(i);
      if (keeps(name)) parts.fields.emplace_back(renamed(name), part.schema.field_type(i));
    }
    return parts;
  };
  MOLDAU_TRY_ASSIGN(const schema type, schemas_.get(part.schema, make_schema));
  std::vector<value> fields;
  for (std::size_t i = 0; i < part.schema.field_count(); ++i) {
    if (keeps(part.schema.field_name(i))) fields.push_back(field_value(part.value, i, replaces_null_));
  }
  return typed_value{type, value::structure(type, fields)};
}

config_definition insert_field::definition() {
  return {field_key("topic.field", "Gets the topic's name. With ! behind it the field is required, with ? optional."),
          field_key("partition.field", "Gets the partition."),
          field_key("offset.field", "Gets the offset; for sinks."),
          field_key("timestamp.field", "Gets the record's timestamp."),
          field_key("static.field", "Gets static.value."),
          field_key("static.value", "What the static field holds."),
          replace_null_key()};
}
void insert_field::add(const settings& with, std::string_view key, const schema& type,
                       std::function<value(const record&)> get) {
  std::string name(with.text(key));
  if (name.empty()) return;
  const bool is_required = name.ends_with('!');
  if (is_required || name.ends_with('?')) name.pop_back();
  added_.push_back({std::move(name), type.optional(!is_required), std::move(get)});
}
result<void> insert_field::configure(const settings& with) {
  add(with, "topic.field", schema::string(), [](const record& of) { return value(of.topic); });
  add(with, "partition.field", schema::int32(),
      [](const record& of) { return of.partition ? value(*of.partition) : value(); });
  add(with, "offset.field", schema::int64(), [](const record& of) { return value(of.offset); });
  needs_offset_ = !with.text("offset.field").empty();
  add(with, "timestamp.field", schema::timestamp(),
      [](const record& of) { return of.timestamp_ms ? value::timestamp(*of.timestamp_ms) : value(); });
  if (with.has("static.field") && !with.has("static.value")) {
    return fail(errc::invalid_argument, "static.field needs static.value");
  }
  add(with, "static.field", schema::string(),
      [text = value(with.text("static.value"))](const record&) { return text; });
  if (added_.empty()) return fail(errc::invalid_argument, "No field insertion configured");
  keeps_types_ = values::common::is_on(with, values::common::typed_values);
  replaces_null_ = with.flag("replace.null.with.default");
  return {};
}
result<typed_value> insert_field::change(typed_value part, record& whole) {
  if (part.value.is_null()) return part;
  MOLDAU_TRY(need_fields(part));
  if (needs_offset_ && whole.offset < 0)
    return bad_data("Only SinkRecord supported for [field insertion] of offset.field");
  if (!part.schema) {
    std::vector<value::entry> entries = entries_of(part.value);
    for (const added& one : added_) {
      value content = one.get(whole);
      if (content.kind() == value_kind::timestamp) {
        // Without a schema, Kafka makes a time a plain number.
        content = keeps_types_
                      ? values::mark_time(values::logical_kind::instant, values::to_readable(one.type, content))
                      : value(content.integer());
      }
      if (!content.is_null()) put_entry(entries, one.name, std::move(content));
    }
    return typed_value{{}, value::map(entries)};
  }
  const auto make_schema = [&] {
    schema_parts parts = basics_of(part.schema);
    parts.fields = part.schema.parts().fields;
    for (const added& one : added_) parts.fields.emplace_back(one.name, one.type);
    return parts;
  };
  MOLDAU_TRY_ASSIGN(const schema type, schemas_.get(part.schema, make_schema));
  std::vector<value> fields;
  for (std::size_t i = 0; i < part.schema.field_count(); ++i) {
    fields.push_back(field_value(part.value, i, replaces_null_));
  }
  for (const added& one : added_) fields.push_back(one.get(whole));
  return typed_value{type, value::structure(type, fields)};
}

config_definition extract_field::definition() {
  return {field_key("field", "The field that takes the place of the whole.", true),
          replace_null_key(),
          {.name = "field.syntax.version",
           .default_value = "V1",
           .importance = importance::high,
           .doc = "V2: dots lead into structures, and backticks hold names that have some.",
           .choices = {"V1", "V2"},
           .ignores_case = true}};
}
result<void> extract_field::configure(const settings& with) {
  const bool is_path = detail::equals_without_case(with.text("field.syntax.version"), "V2");
  path_ = {std::string(with.text("field"))};
  if (is_path) {
    MOLDAU_TRY_ASSIGN(path_, values::split_field_path(with.text("field")));
  }
  replaces_null_ = with.flag("replace.null.with.default");
  return {};
}
result<typed_value> extract_field::change(typed_value part, record&) {
  for (const std::string& name : path_) {
    if (!part.value.is_null()) MOLDAU_TRY(need_fields(part));
    if (!part.schema) {
      const value found = part.value[name];
      part.value = found;
      continue;
    }
    const auto index = part.schema.type() == schema_type::structure ? part.schema.index_of(name) : std::nullopt;
    if (!index) return bad_data(fmt::format("Unknown field: {}", name));
    const bool replaces_null = replaces_null_ || &name != &path_.back();
    const value found = part.value.is_null() ? value() : field_value(part.value, *index, replaces_null);
    const schema type = part.schema.field_type(*index);
    part = {type, found};
  }
  return part;
}

config_definition hoist_field::definition() {
  return {field_key("field", "The one field that the whole goes into.", true)};
}
result<void> hoist_field::configure(const settings& with) {
  field_ = with.text("field");
  return {};
}
result<typed_value> hoist_field::change(typed_value part, record&) {
  if (!part.schema) return typed_value{{}, value::map({{field_, part.value}})};
  const auto make_schema = [&] { return schema::structure().field(field_, part.schema).parts(); };
  MOLDAU_TRY_ASSIGN(const schema type, schemas_.get(part.schema, make_schema));
  return typed_value{type, value::structure(type, {part.value})};
}

config_definition flatten::definition() {
  return {{.name = "delimiter", .default_value = ".", .doc = "Stands between the names of what was nested."},
          replace_null_key()};
}
result<void> flatten::configure(const settings& with) {
  delimiter_ = with.text("delimiter");
  keeps_maps_ = values::common::is_on(with, values::common::typed_values);
  replaces_null_ = with.flag("replace.null.with.default");
  return {};
}
std::string flatten::joined(const std::string& prefix, std::string_view name) const {
  return prefix.empty() ? std::string(name) : prefix + delimiter_ + std::string(name);
}
result<void> flatten::add_fields(schema_parts& to, const schema& from, const std::string& prefix, bool is_optional,
                                 const value& defaults) const {
  for (std::size_t i = 0; i < from.field_count(); ++i) {
    const schema& type = from.field_type(i);
    const std::string name = joined(prefix, from.field_name(i));
    const value field_default = type.default_value().value_or(defaults[from.field_name(i)]);
    if (type.type() == schema_type::structure && !(keeps_maps_ && is_decimal_structure(type))) {
      MOLDAU_TRY(add_fields(to, type, name, is_optional || type.is_optional(), field_default));
    } else if (type.type() == schema_type::map && !keeps_maps_) {
      return bad_data(
          fmt::format("Flatten transformation does not support MAP for record with schemas (for field {})", name));
    } else {
      const schema flat = type.optional(is_optional || type.is_optional());
      to.fields.emplace_back(name, field_default.is_null() ? flat : flat.with_default(field_default));
    }
  }
  return {};
}
result<void> flatten::add_values(std::vector<value>& to, const schema& type, const value& from) const {
  if (!from.is_null()) MOLDAU_TRY(check_structure(type, from));
  for (std::size_t i = 0; i < type.field_count(); ++i) {
    const value field = from.is_null() ? value() : field_value(from, i, replaces_null_);
    if (type.field_type(i).type() == schema_type::structure &&
        !(keeps_maps_ && is_decimal_structure(type.field_type(i)))) {
      MOLDAU_TRY(add_values(to, type.field_type(i), field));
    } else {
      to.push_back(field);
    }
  }
  return {};
}
result<void> flatten::add_entries(std::vector<value::entry>& to, const value& from, const std::string& prefix) const {
  for (std::size_t i = 0; i < from.map_size(); ++i) {
    MOLDAU_TRY_ASSIGN(const std::string_view name, field_name_at(from, i));
    if (from.map_value(i).kind() == value_kind::map) {
      MOLDAU_TRY(add_entries(to, from.map_value(i), joined(prefix, name)));
    } else {
      to.emplace_back(joined(prefix, name), from.map_value(i));
    }
  }
  return {};
}
result<typed_value> flatten::change(typed_value part, record&) {
  if (part.value.is_null()) return part;
  MOLDAU_TRY(need_fields(part));
  if (!part.schema) {
    std::vector<value::entry> entries;
    MOLDAU_TRY(add_entries(entries, part.value, ""));
    MOLDAU_TRY_ASSIGN(part.value, map_of_distinct(entries));
    return part;
  }
  const auto make_schema = [&]() -> result<schema_parts> {
    schema_parts parts = basics_of(part.schema);
    MOLDAU_TRY(
        add_fields(parts, part.schema, "", part.schema.is_optional(), part.schema.default_value().value_or(value())));
    return parts;
  };
  MOLDAU_TRY_ASSIGN(const schema type, schemas_.get(part.schema, make_schema));
  std::vector<value> fields;
  MOLDAU_TRY(add_values(fields, part.schema, part.value));
  return typed_value{type, value::structure(type, fields)};
}

config_definition mask_field::definition() {
  return {
      list_key("fields", "Fields whose content is hidden.", true),
      {.name = "replacement", .importance = importance::low, .doc = "What stands there instead, for text and numbers."},
      replace_null_key()};
}
result<void> mask_field::configure(const settings& with) {
  for (std::string& one : with.list("fields")) fields_.insert(std::move(one));
  replacement_ = with.text("replacement");

  replaces_null_ = with.flag("replace.null.with.default");
  return {};
}
result<value> mask_field::masked(const value& what) const {
  const bool is_replaced = !replacement_.empty();
  const std::string_view digits = is_replaced ? std::string_view(replacement_) : "0";
  switch (what.kind()) {
    case value_kind::string:
      return value(replacement_);
    case value_kind::int8:
    case value_kind::int16:
    case value_kind::int32:
    case value_kind::int64:
    case value_kind::float32:
    case value_kind::float64: {
      MOLDAU_TRY_ASSIGN(const value number, parse_decimal(digits));
      return values::convert_number(number, static_cast<schema_type>(what.kind()));
    }
    case value_kind::decimal: {
      // Converters need the scale of the field's schema.
      auto scaled = parse_decimal(digits, what.scale());
      return scaled ? scaled : parse_decimal(digits);
    }
    case value_kind::structure: {
      if (!is_decimal_structure(what.type())) break;
      MOLDAU_TRY_ASSIGN(const value number, parse_decimal(digits));
      std::vector<value> fields(what.items().size());
      for (std::size_t i = 0; i < fields.size(); ++i) {
        fields[i] = what.type().field_name(i) == "scale" ? value(number.scale()) : value::bytes(number.bytes());
      }
      return value::structure(what.type(), fields);
    }
    case value_kind::boolean:
      if (!is_replaced) return value(false);
      break;
    case value_kind::date:
      if (!is_replaced) return value::date(0);
      break;
    case value_kind::time:
      if (!is_replaced) return value::time(0);
      break;
    case value_kind::timestamp:
      if (!is_replaced) return value::timestamp(0);
      break;
    case value_kind::array:
      if (!is_replaced) return value::array({});
      break;
    case value_kind::map:
      if (!is_replaced) return value::map({});
      break;
    default:
      break;
  }
  return bad_data("Cannot mask value of this type");
}
result<value> mask_field::mask_paths(value whole) const {
  for (const std::string& path : fields_) {
    if (whole.type() && !path.contains('.')) continue;
    const auto mask = [&](const value& one) { return name_masked_field(masked(one), path); };
    MOLDAU_TRY_ASSIGN(whole, replace_at_path(whole, path, mask));
  }
  return whole;
}
result<typed_value> mask_field::change(typed_value part, record&) {
  MOLDAU_TRY(need_fields(part));
  MOLDAU_TRY_ASSIGN(part.value, mask_paths(part.value));
  if (!part.schema) return part;
  std::vector<value> fields;
  for (std::size_t i = 0; i < part.schema.field_count(); ++i) {
    value content = field_value(part.value, i, replaces_null_);
    if (fields_.contains(part.schema.field_name(i)) && !content.is_null()) {
      MOLDAU_TRY_ASSIGN(content, name_masked_field(masked(content), part.schema.field_name(i)));
    }
    fields.push_back(std::move(content));
  }
  const auto make_schema = [&] {
    schema_parts parts = part.schema.parts();
    for (auto& [name, type] : parts.fields) {
      if (!fields_.contains(name) || type.type() != schema_type::string) continue;
      if (type.name().starts_with("io.debezium.") || type.parameter(values::postgres_type_parameter)) {
        type = schema::string().optional(type.is_optional() || type.default_value());
      }
    }
    return parts;
  };
  // A masked text is no longer a UUID, an address or JSON, so its schema must not say so.
  MOLDAU_TRY_ASSIGN(part.schema, schemas_.get(part.schema, make_schema));
  return typed_value{part.schema, value::structure(part.schema, fields)};
}

config_definition value_to_key::definition() {
  return {list_key("fields", "Fields of the value that make the key.", true), replace_null_key()};
}
result<void> value_to_key::configure(const settings& with) {
  placeholder_ = read_placeholder(with);
  for (std::string& name : with.list("fields")) {
    if (std::ranges::find(fields_, name) == fields_.end()) fields_.push_back(std::move(name));
  }
  replaces_null_ = with.flag("replace.null.with.default");
  return {};
}
result<std::optional<record>> value_to_key::apply(record in) {
  MOLDAU_TRY(need_fields({in.value_schema, in.value}));
  for (const std::string& one : fields_) {
    if (placeholder_.matches(in.value[one])) return refuse_placeholder(one);
  }
  if (!in.value_schema) {
    std::vector<value::entry> entries;
    for (const std::string& one : fields_) entries.emplace_back(one, in.value[one]);
    in.key_schema = {};
    in.key = value::map(entries);
    return in;
  }
  for (const std::string& one : fields_) {
    if (!in.value_schema.index_of(one)) return bad_data(fmt::format("Field does not exist: {}", one));
  }
  const auto make_schema = [&] {
    schema_parts parts{.type = schema_type::structure};
    for (const std::string& one : fields_) {
      parts.fields.emplace_back(one, in.value_schema.field_type(*in.value_schema.index_of(one)));
    }
    return parts;
  };
  MOLDAU_TRY_ASSIGN(const schema type, schemas_.get(in.value_schema, make_schema));
  std::vector<value> fields;
  for (const std::string& one : fields_) {
    fields.push_back(field_value(in.value, *in.value_schema.index_of(one), replaces_null_));
  }
  in.key_schema = type;
  in.key = value::structure(type, fields);
  return in;
}

}  // namespace moldau::connect
