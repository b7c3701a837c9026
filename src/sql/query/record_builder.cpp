#include "sql/query/record_builder.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "core/values/json.hpp"
#include "core/values/marked_times.hpp"
#include "sql/query/inference.hpp"
#include "sql/query/numbers.hpp"

namespace moldau::sql {
namespace {

using connect::value;

constexpr std::size_t cached_schemas_max = 64;

result<value> to_typed_time(const connect::schema& type, values::logical_type logical, const value& text) {
  // The engine writes TIMESTAMP_MS without a zone.
  const bool is_milliseconds = type.name() == connect::timestamp_name;
  if (is_milliseconds) logical.kind = values::logical_kind::local_timestamp;
  MOLDAU_TRY_ASSIGN(const values::exact_time time, values::read_time(logical, text));
  if (logical.kind == values::logical_kind::date && time.infinity == 0)
    return value::date(static_cast<std::int32_t>(time.seconds / seconds_per_day));
  const auto count = time.count(logical.fraction_digits);
  if (!count) return fail(errc::invalid_record, fmt::format("{} doesn't fit {}", text.text(), type.name()));
  return is_milliseconds ? value::timestamp(*count) : value(*count);
}

/// The engine gives values as JSON needs them.
result<value> to_typed(const connect::schema& type, const value& from) {
  using enum connect::schema_type;
  if (from.is_null()) return from;
  const values::logical_type logical = values::logical_type_of(type);
  if (logical.kind == values::logical_kind::json) return value(values::to_json(from));
  if (time_kind_of(logical.kind) && type.type() != string) return to_typed_time(type, logical, from);
  if ((type.type() == int32 || type.type() == int64) && from.kind() == connect::value_kind::decimal) {
    const int128 number = to_unscaled(number_text(from), decimal_precision_max, 0).value();
    return type.type() == int32 ? value(static_cast<std::int32_t>(number)) : value(static_cast<std::int64_t>(number));
  }
  if (type.type() == map) {
    std::vector<value::entry> entries(from.map_size());
    for (std::size_t i = 0; i < entries.size(); ++i) {
      MOLDAU_TRY_ASSIGN(entries[i].first, to_typed(type.keys(), from.map_key(i)));
      MOLDAU_TRY_ASSIGN(entries[i].second, to_typed(type.items(), from.map_value(i)));
    }
    return value::map(entries);
  }
  if (type.type() != array && type.type() != structure) return from;
  std::vector<value> items;
  for (const value& item : from.items()) {
    MOLDAU_TRY_ASSIGN(items.emplace_back(), to_typed(type.items(), item));
  }
  for (std::size_t i = 0; i < from.map_size(); ++i) {
    MOLDAU_TRY_ASSIGN(items.emplace_back(), to_typed(type.field_type(i), from.map_value(i)));
  }
  return type.type() == array ? value::array(items) : value::structure(type, items);
}

/// Marks the times in a computed value that goes on without its schema.
value mark_times(const connect::schema& type, const value& from) {
  if (!type || from.is_null()) return from;
  if (type.type() == connect::schema_type::array) {
    std::vector<value> items;
    for (const value& item : from.items()) items.push_back(mark_times(type.items(), item));
    return value::array(items);
  }
  if (type.type() == connect::schema_type::structure && from.map_size() == type.field_count()) {
    std::vector<value::entry> entries(from.map_size());
    for (std::size_t i = 0; i < entries.size(); ++i)
      entries[i] = {from.map_key(i), mark_times(type.field_type(i), from.map_value(i))};
    return value::map(entries);
  }
  // The engine writes TIMESTAMP_MS without a zone.
  const bool is_local = type.name() == connect::timestamp_name;
  return values::mark_time(is_local ? values::logical_kind::local_timestamp : values::logical_type_of(type).kind, from);
}

result<std::string> to_topic(const value& from) {
  if (!from.text().empty()) return std::string(from.text());
  return fail(errc::invalid_record, "_topic must be a text that isn't empty; coalesce(..., _topic) keeps the topic");
}

/// Nothing for a null. A number counts milliseconds, and a time without a zone is in UTC.
result<std::optional<std::int64_t>> to_timestamp_ms(const connect::typed_value& from) {
  using enum values::logical_kind;
  if (from.value.is_null()) return std::nullopt;
  values::logical_type logical = values::logical_type_of(from.schema);
  if (logical.kind == none) logical = {instant, 3};
  const bool is_text = from.value.kind() == connect::value_kind::string;
  auto read = values::read_time(logical, from.value);
  if (!read && is_text) read = values::read_time({local_timestamp, 9}, from.value);
  if (!read && is_text) read = values::read_time({date, 0}, from.value);
  if (read && read->seconds >= 0 && logical.kind != time && logical.kind != duration) {
    read->nanoseconds -= read->nanoseconds % 1'000'000;
    if (const auto ms = read->count(3)) return ms;
  }
  return fail(errc::invalid_record, "_timestamp must be a time from 1970 on, or a BIGINT of milliseconds");
}

bool keeps_value(const selected_item& item) {
  return item.target == record_part::key || item.target > record_part::value ||
         (item.is == selected_item::kind::star && item.path.empty() && item.excluded.empty() && item.renamed.empty() &&
          item.replaced.empty());
}

}  // namespace

result<record_builder::output> record_builder::select_field(const field_view& parent,
                                                            std::span<const std::string> path) {
  if (path.empty()) return output{parent.name, {parent.schema, parent.value}};
  MOLDAU_TRY_ASSIGN(const auto found, query_.checker().find(parent, path[0], path[0]));
  if (!found) return output{path.back(), {}};
  MOLDAU_TRY_ASSIGN(output out, select_field(*found, path.subspan(1)));
  out.is_nested = path.size() > 1;
  return out;
}

result<void> record_builder::add_star(const selected_item& star, const field_view& root,
                                      std::span<const output> cells) {
  MOLDAU_TRY_ASSIGN(const output opened, select_field(root, star.path));
  const field_view parent{{}, opened.content.schema, opened.content.value};
  if (!has_fields(parent.value) && !parent.value.is_null())
    return fail(errc::invalid_record, "* needs a value with fields; to keep a text, write _value AS line");
  // A misspelt name would leave a private field in the record.
  for (const std::string& name : star.excluded) MOLDAU_TRY(query_.checker().find(parent, name, name));
  for (const auto& [name, index] : star.replaced) MOLDAU_TRY(query_.checker().find(parent, name, name));
  for (const auto& [name, other] : star.renamed) MOLDAU_TRY(query_.checker().find(parent, name, name));
  for (std::size_t i = 0; i < count_fields(parent); ++i) {
    const field_view field = field_at(parent, i);
    const std::string name = fold_case(field.name);
    if (star.excluded.contains(name)) continue;
    output& added = fields_.emplace_back(output{field.name, {field.schema, field.value}, !star.path.empty()});
    if (const auto found = star.renamed.find(name); found != star.renamed.end()) added.name = found->second;
    if (const auto found = star.replaced.find(name); found != star.replaced.end())
      added.content = cells[found->second].content;
  }
  return {};
}

connect::schema record_builder::find_schema(const connect::schema& input) {
  for (const cached_schema& known : schemas_) {
    bool is_same = known.input.is(input) && known.fields.size() == fields_.size();
    for (std::size_t i = 0; is_same && i < fields_.size(); ++i)
      is_same = known.fields[i].is(fields_[i].content.schema) && known.made.field_name(i) == fields_[i].name;
    if (is_same) return known.made;
  }
  connect::schema_parts parts{.type = connect::schema_type::structure};
  if (input.type() == parts.type) parts.name = input.name();
  std::vector<connect::schema> types;
  for (const output& field : fields_) {
    const connect::schema& type = types.emplace_back(field.content.schema);
    const connect::schema known = type ? type : connect::schema::string().optional();
    parts.fields.emplace_back(field.name, field.is_nested ? known.optional() : known);
  }
  if (schemas_.size() == cached_schemas_max) schemas_.pop_back();
  return schemas_.emplace_front(cached_schema{input, std::move(types), connect::schema(parts)}).made;
}

result<connect::typed_value> record_builder::make_value(const connect::schema& input) {
  std::vector<std::string_view> names;
  names.reserve(fields_.size());
  for (const output& field : fields_) names.push_back(field.name);
  std::ranges::sort(names);
  if (const auto twice = std::ranges::adjacent_find(names); twice != names.end()) {
    return fail(errc::invalid_record,
                fmt::format("the result has two fields {0}; to change a field, write * REPLACE (... AS {0})",
                            quote_name(*twice)));
  }
  if (!input) {
    std::vector<value::entry> entries;
    entries.reserve(fields_.size());
    for (output& field : fields_) entries.emplace_back(field.name, std::move(field.content.value));
    return connect::typed_value{{}, value::map(entries)};
  }
  const connect::schema type = find_schema(input);
  std::vector<value> items;
  items.reserve(fields_.size());
  for (output& field : fields_) items.push_back(std::move(field.content.value));
  return connect::typed_value{type, value::structure(type, items)};
}

result<void> record_builder::reshape(connect::record& one, const computed_row& row) {
  using enum selected_item::kind;
  const record_plan& plan = query_.plan();
  const bool is_value_kept = std::ranges::all_of(plan.items, keeps_value);
  std::vector<output> cells;
  for (std::size_t i = 0; i < row.cells.size(); ++i) {
    connect::typed_value& cell = cells.emplace_back(output{row.columns[i].name, {{}, row.cells[i]}}).content;
    if (!one.value_schema && marks_times_) cell.value = mark_times(row.columns[i].schema, cell.value);
    if (!one.value_schema) continue;
    cell.schema = row.columns[i].schema;
    MOLDAU_TRY_ASSIGN(cell.value, to_typed(cell.schema, row.cells[i]));
  }
  std::span<const output> rest = cells;
  const auto take = [&](std::size_t count) { return std::exchange(rest, rest.subspan(count)).first(count); };
  const field_view root{{}, one.value_schema, one.value};
  std::optional<connect::typed_value> key;
  std::optional<connect::typed_value> content;
  std::optional<std::string> topic;
  std::optional<std::int64_t> timestamp_ms;
  fields_.clear();
  for (const selected_item& item : plan.items) {
    if (item.is == star) {
      if (!is_value_kept) MOLDAU_TRY(add_star(item, root, take(item.replaced.size())));
    } else if (item.is == unnested) {
      for (const output& cell : take(cells.size() + 1 - plan.expression_count)) fields_.push_back(cell);
    } else {
      MOLDAU_TRY_ASSIGN(output selected, item.is == field ? select_field(root, item.path) : take(1).front());
      if (!item.name.empty()) selected.name = item.name;
      if (item.target == record_part::row) {
        fields_.push_back(std::move(selected));
      } else if (item.target == record_part::topic) {
        MOLDAU_TRY_ASSIGN(topic, to_topic(selected.content.value));
      } else if (item.target == record_part::timestamp) {
        MOLDAU_TRY_ASSIGN(timestamp_ms, to_timestamp_ms(selected.content));
      } else {
        (item.target == record_part::key ? key : content) = std::move(selected.content);
      }
    }
  }
  if (content && !fields_.empty())
    return fail(errc::invalid_record, "a column _value is the whole value; beside other fields, write _value AS line");
  if (!content && !is_value_kept) {
    MOLDAU_TRY_ASSIGN(content, make_value(one.value_schema));
  }
  if (topic) one.topic = *std::move(topic);
  if (timestamp_ms) one.timestamp_ms = timestamp_ms;
  if (key) {
    one.key_schema = std::move(key->schema);
    one.key = std::move(key->value);
  }
  if (content) {
    one.value_schema = std::move(content->schema);
    one.value = std::move(content->value);
  }
  return {};
}

}  // namespace moldau::sql
