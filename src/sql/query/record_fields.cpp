#include "sql/query/record_fields.hpp"

#include <fmt/format.h>

#include <utility>

#include "moldau/connect/config.hpp"
#include "sql/query/names.hpp"

namespace moldau::sql {
namespace {

const connect::schema& schema_of(const field_view& one) {
  return one.value.kind() == connect::value_kind::structure ? one.value.type() : one.schema;
}

}  // namespace

std::size_t count_fields(const field_view& parent) {
  if (parent.value.kind() == connect::value_kind::map) return parent.value.map_size();
  return schema_of(parent) ? schema_of(parent).field_count() : 0;
}

field_view field_at(const field_view& parent, std::size_t index) {
  const connect::schema& type = schema_of(parent);
  const connect::value& from = parent.value;
  if (from.kind() == connect::value_kind::map)
    return {from.map_key(index).text(), type ? type.items() : type, from.map_value(index)};
  return {type.field_name(index), type.field_type(index), index < from.items().size() ? from.items()[index] : from};
}

std::optional<field_view> find_field(const field_view& parent, std::string_view name) {
  std::optional<field_view> similar;
  for (std::size_t i = 0, count = count_fields(parent); i < count; ++i) {
    const field_view field = field_at(parent, i);
    if (field.name.size() != name.size()) continue;
    if (field.name == name) return field;
    if (!similar && connect::detail::equals_without_case(field.name, name)) similar.emplace(field);
  }
  return similar;
}

result<std::optional<field_view>> field_checker::find(const field_view& parent, std::string_view name,
                                                      const std::string& shown_name) {
  const auto found = find_field(parent, name);
  if (!found && parent.value.is_null()) return found;
  if (!found && refuses_missing_ && parent.value.kind() != connect::value_kind::map) {
    return fail(errc::invalid_record,
                fmt::format("the record has no field {}; {}", quote_name(shown_name),
                            count_fields(parent) > 0
                                ? "check its name, or set transforms.NAME.allow.missing.fields=true to take it as null"
                                : "a value of text is in the column _value"));
  }
  is_found_or_reported_[&shown_name] |= found.has_value();
  return found;
}

std::vector<std::string> field_checker::take_warnings() {
  std::vector<std::string> out;
  for (auto& [name, is_settled] : is_found_or_reported_) {
    if (!std::exchange(is_settled, true))
      out.push_back(fmt::format("no record so far has the field {}, so it counts as null", quote_name(*name)));
  }
  return out;
}

}  // namespace moldau::sql
