#include "sql/query/column_buffer.hpp"

#include <algorithm>
#include <charconv>
#include <limits>
#include <utility>

#include "core/base/assert.hpp"
#include "core/values/calendar.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/utf8.hpp"
#include "sql/query/inference.hpp"
#include "sql/query/interval_text.hpp"
#include "sql/query/numbers.hpp"

namespace moldau::sql {
namespace {

using connect::value_kind;

/// 0 for types without a fixed size.
std::size_t size_bytes(type_kind kind) {
  using enum type_kind;
  switch (kind) {
    case boolean:
      return 1;
    case float32:
    case date:
      return 4;
    case integer:
    case float64:
    case time:
    case time_ns:
    case timestamp:
    case timestamp_ns:
    case instant:
    case instant_ns:
      return 8;
    case interval:
    case decimal:
      return 16;
    default:
      return 0;
  }
}

}  // namespace

field_index::field_index(std::span<const column> columns) : columns_(columns) {
  for (std::size_t i = 0; i < columns.size(); ++i) positions_.emplace(columns[i].field, i);
}

std::optional<std::size_t> field_index::find(std::string_view field, std::size_t likely) const {
  if (likely < columns_.size() && columns_[likely].field == field) return likely;
  const auto found = positions_.find(field);
  return found != positions_.end() ? std::optional(found->second) : std::nullopt;
}

std::optional<std::string> field_index::find_unknown(const connect::value& row) const {
  const bool is_map = row.kind() == value_kind::map;
  for (std::size_t i = 0; i < (is_map ? row.map_size() : row.items().size()); ++i) {
    const std::string_view name = is_map ? row.map_key(i).text() : row.type().field_name(i);
    if (!(is_map ? row.map_value(i) : row.items()[i]).is_null() && !find(name, i)) return std::string(name);
  }
  return std::nullopt;
}

column_buffer::column_buffer(const column& type) : type_(&type), fields_(type.children) {
  for (const column& child : type.children) children_.emplace_back(child);
}

bool column_buffer::push_end(std::size_t end) {
  starts_.push_back(end);
  ++size_;
  return true;
}

void column_buffer::append_null() {
  null_rows_.push_back(size_++);
  if (type_->kind == type_kind::structure) {
    for (column_buffer& child : children_) child.append_null();
  } else if (const std::size_t bytes = size_bytes(type_->kind)) {
    content_.append(bytes, '\0');
  } else {
    starts_.push_back(starts_.back());
  }
}

void column_buffer::truncate(std::size_t rows) {
  MOLDAU_ASSERT(rows <= size_);
  size_ = rows;
  null_rows_.erase(std::ranges::lower_bound(null_rows_, rows), null_rows_.end());
  if (type_->kind == type_kind::structure) {
    for (column_buffer& child : children_) child.truncate(rows);
  } else if (const std::size_t bytes = size_bytes(type_->kind)) {
    content_.resize(rows * bytes);
  } else {
    starts_.resize(rows + 1);
    if (children_.empty()) content_.resize(starts_.back());
    for (column_buffer& child : children_) child.truncate(starts_.back());
  }
}

void column_buffer::use_defaults(bool is_used) {
  uses_defaults_ = is_used;
  for (column_buffer& child : children_) child.use_defaults(is_used);
}

bool column_buffer::append(const records::cell& from) {
  switch (from.kind) {
    case records::cell_kind::missing:
    case records::cell_kind::null:
      append_null();
      return true;
    case records::cell_kind::value:
      return from.type != nullptr ? append(*from.type, from.value) : append({}, from.value);
    case records::cell_kind::text:
      return type_->kind == type_kind::text ? push_string(from.text) : append({}, from.text);
    case records::cell_kind::json_number:
      if (type_->kind == type_kind::integer && from.number.is_short_integer())
        return push_fixed(from.number.short_integer());
      if (type_->kind != type_kind::json) return append_number(from.number.text);
      break;
    case records::cell_kind::json:
      break;
  }
  // A column of JSON is parsed too, so that equal values have equal text.
  const auto parsed = values::parse_json(from.kind == records::cell_kind::json ? from.text : from.number.text,
                                         values::json_fractions::decimal);
  return parsed && append({}, *parsed);
}

bool column_buffer::append(const connect::schema& schema, const connect::value& from) {
  if (from.is_null()) {
    append_null();
    return true;
  }
  if (type_->kind == type_kind::json) return append_json(schema, from);
  if (type_->is_declared) {
    if (const auto converted = convert(schema, from)) return *converted;
  }
  const values::logical_kind logical = values::logical_type_of(schema).kind;
  if (time_kind_of(logical)) return append_time(schema, from);
  if (logical == values::logical_kind::decimal) {
    const auto number = values::read_decimal(from);
    return number && append_number(*number);
  }
  switch (type_->kind) {
    case type_kind::boolean:
      return from.kind() == value_kind::boolean && push_fixed(from.boolean());
    case type_kind::text:
    case type_kind::bytes:
      return (from.kind() == value_kind::string || from.kind() == value_kind::bytes) &&
             append_bytes(as_text(from.bytes()));
    case type_kind::interval: {
      const auto parsed = from.kind() == value_kind::string ? parse_interval(from.text()) : std::nullopt;
      return parsed && push_fixed(*parsed);
    }
    case type_kind::list:
      return from.kind() == value_kind::array && append_items(schema, from);
    case type_kind::map:
      return from.kind() == value_kind::map && append_entries(schema, from);
    case type_kind::structure:
      return has_fields(from) && append_fields(from);
    default:
      return append_number(from);
  }
}

std::optional<bool> column_buffer::convert(const connect::schema& schema, const connect::value& from) {
  using enum type_kind;
  const type_kind kind = type_->kind;
  if (kind == text &&
      (from.kind() != value_kind::bytes || values::logical_type_of(schema).kind == values::logical_kind::decimal)) {
    const connect::value readable = values::to_readable(schema, from);
    return readable.kind() == value_kind::string ? push_string(readable.text())
                                                 : push_string(values::to_json(readable));
  }
  if ((kind >= date && kind <= instant) || kind == instant_ns) return convert_time(schema, from);
  if (from.kind() != value_kind::string) return std::nullopt;
  if (kind == boolean) return (from.text() == "true" || from.text() == "false") && push_fixed(from.text() == "true");
  if (kind != integer && kind != decimal && kind != float32 && kind != float64) return std::nullopt;
  values::json_cursor in(from.text());
  values::json_number number;
  return in.peek() != '\0' && in.take_number(number) && in.is_at_end() && append_number(number.text);
}

bool column_buffer::convert_time(const connect::schema& schema, const connect::value& from) {
  const type_kind kind = type_->kind;
  const values::logical_type logical = values::logical_type_of(schema);
  std::optional<values::exact_time> time;
  if (time_kind_of(logical.kind)) {
    const bool is_of_day = logical.kind == values::logical_kind::time || logical.kind == values::logical_kind::duration;
    if (is_of_day || kind == type_kind::time) return append_time(schema, from);
    if (const auto read = values::read_time(logical, from)) time = *read;
  } else if (from.kind() == value_kind::string) {
    std::string text = (kind == type_kind::time ? "1970-01-01T" : "") + std::string(from.text());
    std::ranges::replace(text, ' ', 'T');
    // A time without a zone is in UTC, and a date is its midnight.
    for (const char* const suffix : {"", "Z", "T00:00:00Z"}) {
      if (const auto read = values::read_time({values::logical_kind::instant, 9}, text + suffix)) {
        time = *read;
        break;
      }
    }
  }
  if (!time || (kind == type_kind::date && (time->seconds % seconds_per_day != 0 || time->nanoseconds != 0)))
    return false;
  if (kind == type_kind::time && (time->seconds < 0 || time->seconds >= seconds_per_day || time->infinity != 0))
    return false;
  if (kind != type_kind::timestamp_ns && kind != type_kind::instant_ns) time->nanoseconds -= time->nanoseconds % 1000;
  return push_time(*time);
}

bool column_buffer::append_bytes(std::string_view from) {
  MOLDAU_ASSERT(type_->kind == type_kind::bytes || type_->kind == type_kind::text);
  return (type_->kind == type_kind::bytes || connect::is_utf8(from)) && push_string(from);
}

bool column_buffer::append_number(const connect::value& from) {
  const value_kind kind = from.kind();
  if (type_->kind == type_kind::integer && kind >= value_kind::int8 && kind <= value_kind::int64)
    return push_fixed(from.integer());
  if (type_->kind == type_kind::float32 && kind == value_kind::float32)
    return push_fixed(static_cast<float>(from.number()));
  if (type_->kind == type_kind::float64 && (kind == value_kind::float32 || kind == value_kind::float64)) {
    return push_fixed(from.number());
  }
  const std::string text = number_text(from);
  return !text.empty() && append_number(std::string_view(text));
}

bool column_buffer::append_number(std::string_view text) {
  if (type_->is_declared) {
    const auto push_nearest = [&](auto number) {
      return std::from_chars(text.data(), text.data() + text.size(), number).ec == std::errc() && push_fixed(number);
    };
    if (type_->kind == type_kind::float32) return push_nearest(0.0F);
    if (type_->kind == type_kind::float64) return push_nearest(0.0);
    if (type_->kind == type_kind::text) return push_string(text);
  }
  if (type_->kind == type_kind::float64) {
    const auto number = to_exact_double(text);
    return number && push_fixed(*number);
  }
  if (type_->kind == type_kind::decimal) {
    const auto number = to_unscaled(text, type_->precision, type_->scale);
    return number && push_fixed(*number);
  }
  if (type_->kind != type_kind::integer) return false;
  const auto number = to_unscaled(text, decimal_precision_max, 0);
  return number && static_cast<std::int64_t>(*number) == *number && push_fixed(static_cast<std::int64_t>(*number));
}

bool column_buffer::append_time(const connect::schema& schema, const connect::value& from) {
  const values::logical_type logical = values::logical_type_of(schema);
  const auto time = values::read_time(logical, from);
  const type_kind kind = type_->kind;
  if (time && kind == type_kind::text) return push_string(values::time_text(logical.kind, *time));
  if (!time || common_kind(kind, time_kind_of(logical.kind, *time).value()) != kind) return false;
  return push_time(*time);
}

bool column_buffer::push_time(const values::exact_time& time) {
  const type_kind kind = type_->kind;
  // DuckDB stores the infinities as the largest number and its negative.
  if (kind == type_kind::date) {
    if (time.infinity != 0) return push_fixed(time.infinity * std::numeric_limits<std::int32_t>::max());
    const std::int64_t days = values::floor_div(time.seconds, seconds_per_day);
    return std::in_range<std::int32_t>(days) && push_fixed(static_cast<std::int32_t>(days));
  }
  const bool is_fine = kind == type_kind::time_ns || kind == type_kind::timestamp_ns || kind == type_kind::instant_ns;
  const auto count = time.count(is_fine ? 9 : 6);
  if (kind == type_kind::interval) return count && push_fixed(stored_interval{.microseconds = *count});
  if (time.infinity != 0) return push_fixed(time.infinity * std::numeric_limits<std::int64_t>::max());
  return count && push_fixed(*count);
}

bool column_buffer::append_json(const connect::schema& schema, const connect::value& from) {
  if (values::logical_type_of(schema).kind == values::logical_kind::json) {
    values::json_cursor cursor(from.text());
    return !cursor.take_value(values::json_depth_max).empty() && cursor.is_at_end() && push_string(from.text());
  }
  return values::append_json(content_, values::to_readable(schema, from)) && push_end(content_.size());
}

bool column_buffer::append_items(const connect::schema& schema, const connect::value& from) {
  for (const connect::value& item : from.items()) {
    if (!children_[0].append(schema ? schema.items() : schema, item)) return false;
  }
  return push_end(children_[0].size());
}

bool column_buffer::append_entries(const connect::schema& schema, const connect::value& from) {
  for (std::size_t i = 0; i < from.map_size(); ++i) {
    if (from.map_key(i).is_null() || !children_[0].append(schema ? schema.keys() : schema, from.map_key(i)) ||
        !children_[1].append(schema ? schema.items() : schema, from.map_value(i))) {
      return false;
    }
  }
  return push_end(children_[0].size());
}

bool column_buffer::append_fields(const connect::value& from) {
  static const connect::schema none;
  const bool is_map = from.kind() == value_kind::map;
  for (std::size_t i = 0; i < (is_map ? from.map_size() : from.items().size()); ++i) {
    const connect::value& field = is_map ? from.map_value(i) : from.items()[i];
    const auto position = fields_.find(is_map ? from.map_key(i).text() : from.type().field_name(i), i);
    if (!position && (field.is_null() || type_->is_declared)) continue;
    // A child that has this row already means that the name comes twice.
    if (!position || children_[*position].size() > size_) return false;
    if (!children_[*position].append(is_map ? none : from.type().field_type(i), field)) return false;
  }
  for (column_buffer& child : children_) {
    if (child.size() > size_) continue;
    const connect::typed_value& fallback = child.type().default_value;
    if (is_map || !uses_defaults_) {
      child.append_null();
    } else if (!child.append(fallback.schema, fallback.value)) {
      return false;
    }
  }
  ++size_;
  return true;
}

}  // namespace moldau::sql
