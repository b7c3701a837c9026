#include "sql/query/inference.hpp"

#include <algorithm>
#include <utility>

#include "core/values/padded_decimals.hpp"
#include "moldau/connect/config.hpp"
#include "sql/query/interval_text.hpp"
#include "sql/query/numbers.hpp"

namespace moldau::sql {
namespace {

/// Deeper values become JSON.
constexpr int nesting_max = 12;
constexpr std::size_t nested_fields_max = 200;
/// Longer fractions in plain JSON are printed doubles rather than prices, and no sample shows their longest.
constexpr int inferred_scale_max = 9;

bool is_number(type_kind kind) {
  using enum type_kind;
  return kind == integer || kind == decimal || kind == float32 || kind == float64;
}

type_kind kind_of_schema(connect::schema_type type) {
  using enum connect::schema_type;
  switch (type) {
    case boolean:
      return type_kind::boolean;
    case float32:
      return type_kind::float32;
    case float64:
      return type_kind::float64;
    case string:
      return type_kind::text;
    case bytes:
      return type_kind::bytes;
    case array:
      return type_kind::list;
    case map:
      return type_kind::map;
    case structure:
      return type_kind::structure;
    default:
      return type_kind::integer;
  }
}

}  // namespace

std::optional<type_kind> time_kind_of(values::logical_kind logical, const values::exact_time& time) {
  const bool has_nanoseconds = time.nanoseconds % 1000 != 0;
  switch (logical) {
    case values::logical_kind::date:
      return type_kind::date;
    case values::logical_kind::time:
      if (time.seconds < 0 || time.seconds >= seconds_per_day || time.infinity != 0) return type_kind::interval;
      return has_nanoseconds ? type_kind::time_ns : type_kind::time;
    case values::logical_kind::local_timestamp:
      return has_nanoseconds ? type_kind::timestamp_ns : type_kind::timestamp;
    case values::logical_kind::instant:
      return has_nanoseconds ? type_kind::instant_ns : type_kind::instant;
    case values::logical_kind::duration:
      return has_nanoseconds ? type_kind::json : type_kind::interval;
    default:
      return std::nullopt;
  }
}

type_kind common_kind(type_kind a, type_kind b) {
  using enum type_kind;
  if (a == b) return a;
  static constexpr std::pair<type_kind, type_kind> widenings[] = {
      {integer, decimal},        {text, bytes},        {time, time_ns}, {time, interval}, {date, timestamp},
      {timestamp, timestamp_ns}, {instant, instant_ns}};
  for (const auto& [narrow, wide] : widenings) {
    if ((a == narrow && b == wide) || (a == wide && b == narrow)) return wide;
  }
  return is_number(a) && is_number(b) ? float64 : json;
}

bool type_inference::widen(type_kind kind) {
  has_numbers_ |= is_number(kind);
  has_booleans_ |= kind == type_kind::boolean;
  has_others_ |= !is_number(kind) && kind != type_kind::boolean && kind != type_kind::text;
  kind_ = common_kind(kind_.value_or(kind), kind);
  if (depth_ > nesting_max) kind_ = type_kind::json;
  return kind_ == kind;
}

type_inference& type_inference::child(std::string_view field) {
  if (const auto found = child_indexes_.find(field); found != child_indexes_.end()) return children_[found->second];
  if (children_.size() >= (depth_ == 0 ? fields_max : nested_fields_max)) kind_ = type_kind::json;
  child_indexes_.emplace(field, children_.size());
  type_inference& added = children_.emplace_back();
  added.depth_ = depth_ + 1;
  added.field_ = field;
  return added;
}

void type_inference::add_schema(const connect::schema& schema) {
  is_open_ |= !schema;
  if (!schema) return;
  is_required_ |= !schema.is_optional();
  is_header_ |= schema.type() == connect::schema_type::bytes && schema.name() == header_type_name;
  if (const auto value = schema.default_value()) default_value_ = {schema, *value};
  const values::logical_kind logical = values::logical_type_of(schema).kind;
  if (const auto time = time_kind_of(logical)) {
    widen(*time);
  } else if (is_interval_text(schema)) {
    widen(type_kind::interval);
  } else if (logical == values::logical_kind::json) {
    widen(type_kind::json);
  } else if (logical == values::logical_kind::decimal) {
    widen(type_kind::decimal);
    is_declared_decimal_ = true;
    if (schema.scale() != values::padded_decimal_scale) scale_ = std::max<std::int64_t>(scale_, schema.scale());
    const auto precision =
        connect::detail::parse<std::int32_t>(schema.parameter("connect.decimal.precision").value_or(""));
    declared_whole_digits_ = std::max(declared_whole_digits_, std::int64_t{precision.value_or(0)} - schema.scale());
  } else if (widen(kind_of_schema(schema.type()))) {
    if (kind_ == type_kind::map) child("key").add_schema(schema.keys());
    if (kind_ == type_kind::map || kind_ == type_kind::list) child("item").add_schema(schema.items());
    for (std::size_t i = 0; i < schema.field_count(); ++i) child(schema.field_name(i)).add_schema(schema.field_type(i));
  }
}

void type_inference::add(const connect::schema& schema, const connect::value& value) {
  if (!schema.is(last_schema_)) add_schema(last_schema_ = schema);
  add_value(schema, value);
}

void type_inference::add_value(const connect::schema& schema, const connect::value& value) {
  using connect::value_kind;
  if (value.is_null()) return;
  if (kind_ == type_kind::json) return add_mixed(value);
  const values::logical_type logical = values::logical_type_of(schema);
  if (time_kind_of(logical.kind)) {
    const auto read = values::read_time(logical, value);
    widen(read ? time_kind_of(logical.kind, *read).value() : type_kind::json);
    fits_nanoseconds_ = fits_nanoseconds_ && (!read || read->infinity != 0 || read->count(9));
  } else if (logical.kind == values::logical_kind::decimal) {
    add_number(values::read_decimal(value).value_or(connect::value()));
  } else if (is_interval_text(schema)) {
    widen(parse_interval(value.text()) ? type_kind::interval : type_kind::json);
  } else if (value.kind() == value_kind::boolean) {
    widen(type_kind::boolean);
  } else if (value.kind() == value_kind::string || value.kind() == value_kind::bytes) {
    widen(value.kind() == value_kind::string ? type_kind::text : type_kind::bytes);
    // A schema's string stays text, also if it has only digits.
    has_others_ |= static_cast<bool>(schema);
    texts_.add(value.text());
  } else if (value.kind() == value_kind::array) {
    if (!widen(type_kind::list)) return;
    type_inference& items = child("item");
    for (const connect::value& item : value.items()) items.add_value(schema ? schema.items() : schema, item);
  } else if (value.kind() == value_kind::structure) {
    if (!schema) add_schema(value.type());
    for (std::size_t i = 0; i < value.items().size(); ++i) {
      child(value.type().field_name(i)).add_value(value.type().field_type(i), value.items()[i]);
    }
  } else if (value.kind() == value_kind::map) {
    add_entries(schema, value);
  } else if (value.kind() == value_kind::float32 || value.kind() == value_kind::float64) {
    // JSON's -0.0 comes as a float, and mustn't turn a column of prices into doubles.
    if (!schema) widen(value.number() == 0 ? type_kind::integer : type_kind::float64);
  } else {
    add_number(value);
  }
}

void type_inference::add_mixed(const connect::value& value) {
  if (has_others_) return;
  if (value.kind() == connect::value_kind::string) {
    texts_.add(value.text());
  } else if (value.kind() == connect::value_kind::boolean) {
    has_booleans_ = true;
  } else {
    add_number(value);
  }
}

void type_inference::describe_mixed(column& out) const {
  const text_content content = texts_.content();
  if (has_others_ || (content == text_content::unknown && !has_numbers_ && !has_booleans_)) return;
  out.content = is_numeric(content) || content == text_content::times ? content : text_content::numbers;
  const auto scale = texts_.plain_scale();
  if (has_booleans_ || (!scale && content != text_content::unknown)) return;
  out.number_scale = static_cast<int>(std::clamp<std::int64_t>(scale_, scale.value_or(0), INT32_MAX));
}

void type_inference::add_entries(const connect::schema& schema, const connect::value& map) {
  widen(schema ? type_kind::map : type_kind::structure);
  for (std::size_t i = 0; i < map.map_size() && kind_ != type_kind::json; ++i) {
    if (schema) {
      child("key").add_value(schema.keys(), map.map_key(i));
      child("item").add_value(schema.items(), map.map_value(i));
    } else if (map.map_key(i).kind() == connect::value_kind::string) {
      child(map.map_key(i).text()).add_value({}, map.map_value(i));
    } else {
      widen(type_kind::json);
    }
  }
}

void type_inference::add_number(const connect::value& number) {
  const std::string text = number_text(number);
  if (text.empty()) {
    widen(type_kind::json);
    return;
  }
  const bool is_decimal = number.kind() == connect::value_kind::decimal;
  widen(is_decimal ? type_kind::decimal : type_kind::integer);
  if (is_decimal) scale_ = std::max<std::int64_t>(scale_, number.scale());
  const std::size_t whole = std::min(text.find('.'), text.size()) - (text.starts_with('-') ? 1 : 0);
  whole_digits_ = std::max(whole_digits_, static_cast<std::int64_t>(whole));
  fits_double_ = fits_double_ && to_exact_double(text);
}

void type_inference::choose_number_type(column& out) const {
  const bool fits_decimal = out.kind == type_kind::decimal && whole_digits_ + scale_ <= decimal_precision_max;
  if (fits_decimal && (is_declared_decimal_ || scale_ <= inferred_scale_max || !fits_double_)) {
    out.scale = static_cast<int>(scale_);
    // The precision stays below the maximum where it can: at the maximum, DuckDB rounds in CASE and UNION.
    out.precision = static_cast<int>(
        std::min<std::int64_t>(decimal_precision_max, std::max(whole_digits_, declared_whole_digits_) + scale_));
  } else {
    out.kind = fits_double_ && !is_declared_decimal_ ? type_kind::float64 : type_kind::json;
  }
}

column type_inference::to_column(unique_names taken) const {
  return make_column(std::move(taken), is_captured_);
}

column type_inference::make_column(unique_names taken, bool is_captured) const {
  column out{.kind = kind_.value_or(is_open_ ? type_kind::json : type_kind::text),
             .field = field_,
             .default_value = is_captured ? connect::typed_value() : default_value_,
             .may_be_backfilled = is_captured && (is_required_ || default_value_.schema),
             .is_header = is_header_};
  // No type of DuckDB holds both nanoseconds and Go's zero time, which is in the year 1.
  if ((out.kind == type_kind::instant_ns || out.kind == type_kind::timestamp_ns) && !fits_nanoseconds_)
    out.kind = type_kind::text;
  if (out.kind == type_kind::decimal || out.kind == type_kind::float64) choose_number_type(out);
  if (out.kind == type_kind::structure && children_.empty()) out.kind = type_kind::json;
  if (out.kind == type_kind::json) {
    describe_mixed(out);
    return out;
  }
  if (out.kind == type_kind::text) {
    out.content = texts_.content();
    if (!has_others_) out.number_scale = texts_.plain_scale();
  }
  for (const type_inference& one : children_) {
    out.children.push_back(one.make_column({}, is_captured));
    out.children.back().name = taken.add(one.field_);
  }
  return out;
}

}  // namespace moldau::sql
