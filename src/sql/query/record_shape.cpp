#include "sql/query/record_shape.hpp"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "core/values/json.hpp"
#include "core/values/marked_times.hpp"
#include "sql/query/inference.hpp"
#include "sql/query/text_census.hpp"

namespace moldau::sql {
namespace {

field_view missing_field() {
  static const connect::typed_value null;
  return {{}, null.schema, null.value};
}

/// Spares the commonest values a `type_inference`.
std::optional<type_kind> find_plain_kind(const connect::schema& type, const connect::value& from) {
  using enum connect::value_kind;
  if (type && !type.name().empty()) return std::nullopt;
  if (from.kind() == string) return type_kind::text;
  if (from.kind() == boolean) return type_kind::boolean;
  if (from.kind() >= int8 && from.kind() <= int64) return type_kind::integer;
  if (from.kind() == float64 && type) return type_kind::float64;
  return std::nullopt;
}

/// The same for prices in plain JSON: the digits after the point of a short number that has them.
std::optional<int> find_short_scale(const connect::value& from) {
  if (from.kind() != connect::value_kind::float64 && from.kind() != connect::value_kind::decimal) return std::nullopt;
  const std::string text = values::to_json(from);
  const std::size_t point = text.find('.');
  if (text.size() > 11 || point == std::string::npos || text.find_first_of("eE") != std::string::npos)
    return std::nullopt;
  return static_cast<int>(text.size() - point - 1);
}

/// The digits after the point, if the value is a plain number in a string.
std::optional<int> find_text_scale(const connect::value& from) {
  text_census census;
  census.add(from.text());
  return census.plain_scale();
}

/// JsonConverter gives doubles for prices, whereas a topic's table has decimals.
connect::value with_decimals(const connect::value& from) {
  using enum connect::value_kind;
  if (from.kind() != float64 && from.kind() != map && from.kind() != array) return from;
  return values::parse_json(values::to_json(from), values::json_fractions::decimal).value_or(from);
}

}  // namespace

void record_shape::add_sql(std::string_view text) {
  key += text;
  if (is_described) select_list += text;
}

void record_shape::add_value(const connect::schema& schema, const connect::value& value) {
  if (!schema && value.is_null()) return add_sql({&null_marker, 1});
  if (!schema && value.kind() == connect::value_kind::array && value.items().empty()) return add_sql("[]");
  if (!schema && values::marked_kind(value) != values::logical_kind::none)
    return add_value(values::marked_time_type(value), value);
  if (const auto kind = find_plain_kind(schema, value)) {
    values.push_back({{}, value});
    key += static_cast<char>('a' + std::to_underlying(*kind));
    if (is_described) columns.push_back({.kind = *kind});
    if (const auto digits = marks_numbers && !schema ? find_text_scale(value) : std::nullopt) {
      key += fmt::format("#{}", *digits);
      if (is_described) columns.back() = {.content = text_content::numbers, .number_scale = digits};
    }
  } else if (const auto scale = schema ? std::nullopt : find_short_scale(value)) {
    constexpr int whole_digits = 20;
    values.push_back({{}, value});
    key += static_cast<char>('0' + *scale);
    if (is_described)
      columns.push_back({.kind = type_kind::decimal, .precision = whole_digits + *scale, .scale = *scale});
  } else {
    values.push_back({schema, schema ? value : with_decimals(value)});
    type_inference type;
    type.add(schema, values.back().value);
    column inferred = type.to_column();
    key += type_text(inferred);
    if (is_described) columns.push_back(std::move(inferred));
  }
  if (is_described) select_list += fmt::format("{}.col{}", prepared_query::table_name, columns.size());
}

result<void> record_shape::add_field(const used_field& used, const field_view& field, field_checker& checker) {
  const bool is_object = has_fields(field.value) || field.value.is_null();
  // The type of an object without a schema lacks the children that this record doesn't have.
  const bool needs_children = !used.children.empty() && !field.schema && has_fields(field.value);
  if (!is_object || (used.is_whole && !needs_children)) {
    add_value(field.schema, field.value);
    return {};
  }
  const bool updates = used.is_whole && count_fields(field) > 0;
  add_sql(updates ? "struct_update(" : "struct_pack(");
  if (updates) add_value(field.schema, field.value);
  for (const used_field& child : used.children) {
    if (updates || &child != &used.children.front()) add_sql(",");
    if (is_described) select_list += quote_name(child.name) + " := ";
    MOLDAU_TRY_ASSIGN(const auto found, checker.find(field, child.name, child.path));
    MOLDAU_TRY(add_field(child, found.value_or(missing_field()), checker));
  }
  add_sql(")");
  return {};
}

result<void> record_shape::read(const record_plan& plan, const part_reader& parts, std::size_t index,
                                field_checker& checker) {
  key.clear();
  values.clear();
  if (is_described) {
    columns = {{.kind = type_kind::integer}};
    select_list = fmt::format("col1 AS {}", record_plan::row_column);
  }
  std::optional<connect::typed_value> row;
  for (const used_field& used : plan.fields) {
    key += ';';
    if (used.part != record_part::row) {
      MOLDAU_TRY_ASSIGN(const connect::typed_value part, parts(index, used.part));
      if (is_described) select_list += ", ";
      MOLDAU_TRY(add_field(used, {{}, part.schema, part.value}, checker));
      if (is_described && used.part == record_part::value && select_list.back() != null_marker)
        columns.back().name = "_value";
    } else {
      if (!row) {
        MOLDAU_TRY_ASSIGN(row, parts(index, record_part::row));
      }
      const field_view parent{{}, row->schema, row->value};
      if (used.may_be_alias && !find_field(parent, used.name)) continue;
      MOLDAU_TRY_ASSIGN(const auto found, checker.find(parent, used.name, used.path));
      if (is_described) select_list += ", ";
      MOLDAU_TRY(add_field(used, found ? *found : missing_field(), checker));
    }
    if (is_described) select_list += " AS " + quote_name(used.name);
  }
  return {};
}

}  // namespace moldau::sql
