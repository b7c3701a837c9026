#include "sql/sink/record_layout.hpp"

#include <algorithm>
#include <utility>

#include "common/assert.hpp"
#include "common/keyed_rows.hpp"
#include "core/values/copy_marks.hpp"
#include "core/values/marked_times.hpp"
#include "core/values/wrapped_rows.hpp"
#include "sql/dialects/type_names.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

bool has(const std::vector<std::string>& names, std::string_view name) {
  return std::ranges::find(names, name) != names.end();
}

/// What a value without a schema looks like; none for null.
schema type_of(const value& one) {
  static const schema types[] = {schema::decimal(0), schema::date(), schema::time(), schema::timestamp()};
  if (const schema& marked = values::marked_time_type(one)) return marked;
  switch (one.kind()) {
    case value_kind::null:
    case value_kind::schema:
      return {};
    case value_kind::decimal:
      return schema::decimal(one.scale());
    case value_kind::date:
      return types[1];
    case value_kind::time:
      return types[2];
    case value_kind::timestamp:
      return types[3];
    default:
      return schema::of(static_cast<schema_type>(one.kind()));
  }
}

bool is_plain_number(const value& one) {
  return (one.kind() >= value_kind::int8 && one.kind() <= value_kind::float64) || one.kind() == value_kind::decimal;
}

bool is_structure(const value& one) {
  return one.kind() == value_kind::structure;
}

/// A structure's field or a map's value.
const value& part_at(const value& whole, std::size_t index) {
  const bool is_map = whole.kind() == value_kind::map;
  MOLDAU_CONNECTOR_ASSERT(index < (is_map ? whole.map_size() : whole.items().size()));
  return is_map ? whole.map_value(index) : whole.items()[index];
}

/// Change data capture sends a placeholder for a large value that an update has left alone.
bool holds_placeholder(const record& one, const layout_field& field, const sink_options& options) {
  using origin = layout_field::origin;
  if (field.is_key || options.mode == insert_mode::insert) return false;
  if (field.from != origin::value_field && field.from != origin::map_entry) return false;
  return options.placeholder.matches(part_at(one.value, field.index));
}

bool is_from_view(const record& one) {
  return std::ranges::count(one.headers, "moldau.view", &header::name) > 0;
}

bool has_view_key(const record& one, const sink_options& options) {
  return options.upserts_by_record_key() && is_structure(one.key) && is_from_view(one);
}

bool would_repeat_row(const record& one, const sink_options& options) {
  return options.appends() && std::ranges::count(one.headers, values::resent_header, &header::name) > 0;
}

bool is_outside_day(const value& us) {
  return us.integer() < 0 || us.integer() > us_per_day;
}

}  // namespace

bool upserts_null_key(const record& one, const sink_options& options) {
  return has_view_key(one, options) && !one.value.is_null() && std::ranges::any_of(one.key.items(), &value::is_null);
}

result<record_layout> record_layout::of(const record& one, const sink_options& options) {
  record_layout out;
  out.key_type_ = one.key_schema;
  out.value_type_ = one.value_schema;
  out.key_kind_ = one.key.kind();
  out.value_kind_ = one.value.kind();
  out.key_structure_ = one.key.type();
  out.value_structure_ = one.value.type();
  out.is_truncation_ = options.truncates && values::is_truncation(one.key, one.value);
  out.is_delete_ = one.value.is_null() || out.is_truncation_;
  if (out.is_truncation_) return out;
  out.is_polled_ = classify_keyed_row(one) == keyed_row::polled;
  out.is_resent_ = would_repeat_row(one, options);
  if (out.is_delete_ && !options.deletes) {
    return bad_data(
        "The record has no value, and delete.enabled is false. To delete its row, set delete.enabled=true and "
        "pk.mode=record_key. To drop such records, add the transform Filter with the predicate RecordIsTombstone");
  }
  MOLDAU_TRY(out.add_keys(one, options));
  for (layout_field& field : out.fields_) {
    field.is_nullable_key = has_view_key(one, options) && field.name != "_id";
    field.is_null_key = field.is_nullable_key && part_at(one.key, field.index).is_null();
    if (field.is_null_key && !options.deletes)
      return bad_data("The view's key has a null in " + field.name + ", which needs delete.enabled=true");
  }
  if (!out.is_delete_) MOLDAU_TRY(out.add_values(one, options));
  if (options.mode != insert_mode::insert && std::ranges::none_of(out.fields_, &layout_field::is_key)) {
    return bad_data("The record has no fields for the row's key");
  }
  if (out.fields_.empty()) return bad_data("The record has no fields to write");
  for (layout_field& field : out.fields_) {
    const bool is_of_key = field.from == layout_field::origin::key_field;
    field.is_json_member =
        is_of_key ? !one.key_schema : field.from == layout_field::origin::map_entry && !one.value_schema;
    field.is_unavailable = holds_placeholder(one, field, options);
    out.is_partial_ = out.is_partial_ || field.is_unavailable;
    if (!field.type || !has(options.timestamp_fields, field.name) || field.type.name() == timestamp_name) continue;
    if (field.type.type() != schema_type::int64 && field.type.type() != schema_type::string) continue;
    field.is_timestamp = true;
    schema_parts parts = schema::timestamp().parameter(microseconds_parameter, "true").parts();
    parts.is_optional = field.type.is_optional();
    parts.default_value = field.type.default_value();
    field.type = schema(parts);
  }
  out.note_values(one);
  return out;
}

void record_layout::note_values(const record& one) {
  // A document of MongoDB has dates of its own, so its texts are texts.
  const bool is_document = one.value.find("_id") != nullptr;
  for (std::size_t i = 0; i < fields_.size(); ++i) {
    layout_field& field = fields_[i];
    if (field.is_key || field.is_timestamp || field.is_unavailable || !field.type) continue;
    if (field.from == layout_field::origin::map_entry && field.is_json_member) {
      field.json = part_at(one.value, field.index);
      field.may_be_time = !is_document && field.type.name().empty();
    } else if (field.from == layout_field::origin::value_field && field.type.name() == "io.debezium.time.MicroTime") {
      field.is_long_time = is_outside_day(part_at(one.value, field.index));
      if (!field.is_long_time) time_fields_.push_back(i);
    }
  }
}

result<void> record_layout::add_keys(const record& one, const sink_options& options) {
  using origin = layout_field::origin;
  if (options.keys == key_mode::kafka) {
    std::vector<std::string> names = options.key_fields;
    if (names.size() != 3) names = {"__connect_topic", "__connect_partition", "__connect_offset"};
    fields_.push_back({names[0], schema::string(), true, origin::topic});
    fields_.push_back({names[1], schema::int32(), true, origin::partition});
    fields_.push_back({names[2], schema::int64(), true, origin::offset});
    return {};
  }
  if (options.keys == key_mode::none) return {};
  const bool is_of_key = options.keys == key_mode::record_key;
  const value& from = is_of_key ? one.key : one.value;
  const char* const what = is_of_key ? "key" : "value";
  if (from.is_null())
    return bad_data("The record has no " + std::string(what) + ", which the row's key is made of" +
                    (is_of_key ? ". To take it from the value, set pk.mode=record_value and pk.fields" : ""));
  std::vector<std::string> wanted = options.key_fields;
  if (is_structure(from)) {
    const schema& type = from.type();
    for (std::size_t i = 0; i < type.field_count(); ++i) {
      const std::string name(type.field_name(i));
      if (!wanted.empty() && !has(wanted, name)) continue;
      fields_.push_back({name, type.field_type(i), true, is_of_key ? origin::key_field : origin::value_field, i});
    }
  } else if (from.kind() == value_kind::map) {
    for (std::size_t i = 0; i < from.map_size(); ++i) {
      if (from.map_key(i).kind() != value_kind::string)
        return bad_data("The " + std::string(what) + " is a map without text keys");
      const std::string name(from.map_key(i).text());
      if (!wanted.empty() && !has(wanted, name)) continue;
      // Entries of a map have no fixed place, so a layout of one serves that record only.
      fields_.push_back({name, type_of(from.map_value(i)), true, is_of_key ? origin::key_field : origin::map_entry, i});
    }
  } else if (is_of_key) {
    if (wanted.size() != 1)
      return bad_data("The record's key is a single value without a name. Set pk.fields to the name of its column");
    fields_.push_back({wanted[0], one.key_schema ? one.key_schema : type_of(from), true, origin::key});
    return {};
  }
  for (const std::string& name : wanted) {
    if (std::ranges::find(fields_, name, &layout_field::name) == fields_.end()) {
      return bad_data("The record's " + std::string(what) + " has no field " + name + ", which pk.fields names");
    }
  }
  return {};
}

result<void> record_layout::add_values(const record& one, const sink_options& options) {
  using origin = layout_field::origin;
  const auto add = [&](std::string_view name, const schema& type, origin from, std::size_t index) {
    if (std::ranges::find(fields_, name, &layout_field::name) != fields_.end()) return;
    if (!options.value_fields.empty() && !has(options.value_fields, name)) return;
    fields_.push_back({std::string(name), type, false, from, index});
    fields_.back().is_inferred = !one.value_schema && (from == origin::map_entry || from == origin::value);
    fields_.back().is_view_column = from == origin::value_field && is_from_view(one);
    fields_.back().has_inferred_scale =
        type && type.name() == decimal_name &&
        (values::has_inferred_scales(one.value.type()) || (!one.value.type() && one.value.find("_id") != nullptr));
  };
  if (is_structure(one.value)) {
    const schema& type = one.value.type();
    for (std::size_t i = 0; i < type.field_count(); ++i) {
      const bool is_unknown =
          one.value.items()[i].is_null() && type.field_type(i).parameter(values::unknown_type_parameter);
      add(type.field_name(i), is_unknown ? schema() : type.field_type(i), origin::value_field, i);
    }
  } else if (one.value.kind() == value_kind::map) {
    for (std::size_t i = 0; i < one.value.map_size(); ++i) {
      if (one.value.map_key(i).kind() != value_kind::string) return bad_data("The value is a map without text keys");
      add(one.value.map_key(i).text(), type_of(one.value.map_value(i)), origin::map_entry, i);
    }
  } else if (one.value.kind() == value_kind::string) {
    add(options.text_column, one.value_schema ? one.value_schema : schema::string(), origin::value, 0);
  } else if (is_plain_number(one.value)) {
    // A count or a sum means nothing without its key.
    const value key = options.keys == key_mode::record_key ? value() : one.key;
    for (std::size_t i = 0; is_structure(key) && i < key.items().size(); ++i) {
      add(key.type().field_name(i), key.type().field_type(i), origin::key_field, i);
    }
    const auto nullable = [](const schema& type) { return type ? type.optional() : type; };
    for (std::size_t i = 0; i < key.map_size(); ++i) {
      if (key.map_key(i).kind() != value_kind::string) return bad_data("The key is a map without text keys");
      add(key.map_key(i).text(), nullable(type_of(key.map_value(i))), origin::key_field, i);
    }
    if (!key.is_null() && !is_structure(key) && key.kind() != value_kind::map) {
      add("record_key", nullable(one.key_schema ? one.key_schema : type_of(key)), origin::key, 0);
    }
    if (std::ranges::count(fields_, options.text_column, &layout_field::name) > 0) {
      return bad_data("The key has a field " + options.text_column + ". Set string.output.value.column.name");
    }
    add(options.text_column, one.value_schema ? one.value_schema : type_of(one.value), origin::value, 0);
  } else {
    return bad_data("The value is no structure with columns, nor a text or a number");
  }
  return {};
}

bool record_layout::fits(const record& one, const sink_options& options) const {
  if (is_truncation_ || (options.truncates && values::is_truncation(one.key, one.value))) return false;
  if (is_resent_ != would_repeat_row(one, options)) return false;
  if (one.key.kind() != key_kind_ || one.value.kind() != value_kind_) return false;
  if (one.key.kind() == value_kind::map || one.value.kind() == value_kind::map) return false;
  // Without a schema, only the value says what it is.
  if (!value_type_ && !is_delete_) return false;
  if (one.key.type() != key_structure_ || one.value.type() != value_structure_) return false;
  if (one.key_schema != key_type_ || one.value_schema != value_type_) return false;
  for (const std::size_t index : time_fields_) {
    if (is_outside_day(part_at(one.value, fields_[index].index))) return false;
  }
  return options.mode == insert_mode::insert || std::ranges::all_of(fields_, [&](const layout_field& field) {
           return holds_placeholder(one, field, options) == field.is_unavailable &&
                  (!field.is_nullable_key || part_at(one.key, field.index).is_null() == field.is_null_key);
         });
}

value record_layout::value_of(const record& one, const sink_options& options, std::size_t index) const {
  using origin = layout_field::origin;
  const layout_field& field = fields_[index];
  value out;
  switch (field.from) {
    case origin::topic:
      return one.topic;
    case origin::partition:
      return one.partition.value_or(one.original_partition);
    case origin::offset:
      return one.offset;
    case origin::key:
      out = one.key;
      break;
    case origin::key_field:
      out = part_at(one.key, field.index);
      break;
    case origin::value:
      out = one.value;
      break;
    case origin::value_field:
    case origin::map_entry:
      out = part_at(one.value, field.index);
      break;
  }
  if (!out.is_null() || !field.type) return out;
  const bool takes_default = options.replaces_null || (options.replaces_refused_null && !field.type.is_optional());
  return takes_default ? field.type.default_value().value_or(value()) : value();
}

}  // namespace moldau::connectors::sql
