#include "sql/query/source_type_census.hpp"

#include <algorithm>

#include "sql/query/inference.hpp"
#include "sql/query/numbers.hpp"
#include "sql/query/source_types.hpp"

namespace moldau::sql {

void source_type_census::seen_field::add_value(const connect::value& value) {
  if (value.is_null()) return;
  if (value.kind() == connect::value_kind::string) {
    has_only_uuids = has_only_uuids && is_uuid_text(value.text());
    const std::size_t length = count_characters(value.text());
    length_min = std::min(length_min, length);
    length_max = std::max(length_max, length);
  } else if (bits <= 64) {
    const std::string text = number_text(value);
    const auto number = text.empty() ? std::nullopt : to_unscaled(text, decimal_precision_max, 0);
    while (bits <= 64 && !(number && fits_integer_bits(*number, bits))) bits *= 2;
  }
}

bool source_type_census::seen_field::fits_type() const {
  if (const std::size_t length = find_padded_length(type)) return length_min >= length && length_max <= length;
  return type == uuid_source_type ? has_only_uuids : bits <= count_integer_bits(type);
}

source_type_census::seen_field& source_type_census::find_field(std::string_view name) {
  const auto found = fields_.find(name);
  return found != fields_.end() ? found->second : fields_[std::string(name)];
}

void source_type_census::add(const connect::value& row, std::int64_t timestamp_ms) {
  for (std::size_t i = 0; i < row.items().size(); ++i) {
    seen_field& seen = find_field(row.type().field_name(i));
    if (timestamp_ms >= seen.timestamp_ms) {
      seen.timestamp_ms = timestamp_ms;
      seen.type = read_source_type(row.type().field_type(i));
    }
    seen.add_value(row.items()[i]);
  }
  // Plain JSON may be among the records that have a schema.
  for (std::size_t i = 0; i < row.map_size() && fields_.size() < type_inference::fields_max; ++i)
    find_field(row.map_key(i).text()).add_value(row.map_value(i));
}

void source_type_census::add_schema(const connect::schema& row) {
  for (std::size_t i = 0; i < row.field_count(); ++i) {
    seen_field& seen = find_field(row.field_name(i));
    if (seen.timestamp_ms == INT64_MIN) seen.type = read_source_type(row.field_type(i));
  }
}

void source_type_census::describe(column& field) const {
  const auto found = fields_.find(field.field);
  if (found != fields_.end() && found->second.fits_type()) set_source_type(field, found->second.type);
}

}  // namespace moldau::sql
