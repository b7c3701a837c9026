#include "connect/tasks/sink_values.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "connect/data/leaf_walk.hpp"
#include "core/values/logical_types.hpp"
#include "core/values/padded_decimals.hpp"
#include "core/values/wrapped_rows.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connect {
namespace {

/// The counts that Debezium sends for PostgreSQL's infinite timestamps.
constexpr std::int64_t infinite_future = 9'223'372'036'825'200'000;
constexpr std::int64_t infinite_past = -9'223'372'036'832'400'000;

/// Converts ISO 8601 text to a date, or to a timestamp's microseconds.
value count_time_text(const schema& given, const schema& styled, const value& text) {
  const auto time = values::read_time(values::logical_type_of(given), text);
  if (!time) return text;
  if (styled.name() == date_name) {
    const std::int64_t days = time->seconds / 86'400;
    return time->infinity == 0 && std::in_range<std::int32_t>(days) ? value::date(static_cast<std::int32_t>(days))
                                                                    : text;
  }
  if (time->infinity != 0) return time->infinity > 0 ? infinite_future : infinite_past;
  const std::optional<std::int64_t> us = time->count(6);
  return us ? value(*us) : text;
}

/// A value that is invalid for its schema stays, and the sink decides about it.
value to_styled_leaf(const schema& given, const schema& styled, const value& one) {
  if (given.type() == schema_type::string) return count_time_text(given, styled, one);
  if (styled.name() == date_name) return value::date(static_cast<std::int32_t>(one.integer()));
  if (styled.name() == timestamp_name) return value::timestamp(one.integer());
  if (styled.type() == schema_type::int64) return one;
  value readable = values::to_readable(given, one);
  if (readable.kind() != value_kind::decimal) return readable;
  if (styled.type() == schema_type::string) return decimal_text(readable);
  // Each decimal of BSON has its own scale.
  if (styled.scale() == 0) return readable;
  return parse_decimal(decimal_text(readable), styled.scale()).value_or(readable);
}

bool is_calendar_kind(values::logical_kind kind) {
  using enum values::logical_kind;
  return kind == date || kind == local_timestamp || kind == instant;
}

/// BSON has one type for dates and timestamps, and none for a time of day.
schema typed_bson_leaf(const schema& type, values::logical_kind kind) {
  if (kind == values::logical_kind::decimal) {
    return type.name() == decimal_name && type.scale() != values::padded_decimal_scale ? type : schema::decimal(0);
  }
  if (type.name() == date_name || type.name() == timestamp_name) return type;
  if (is_calendar_kind(kind)) return schema::timestamp();
  return type.type() == schema_type::string ? type : schema::string();
}

}  // namespace

schema value_styler::styled_leaf(const schema& type) const {
  using enum values::logical_kind;
  values::logical_type logical = values::logical_type_of(type);
  if (has_bson_dates_) return typed_bson_leaf(type, logical.kind);
  const bool has_typed_columns = fixes_scales_ && style_ == value_style::parquet;
  if (type.type() == schema_type::string) {
    if (!has_typed_columns || !is_calendar_kind(logical.kind)) return type;
    // Databases keep microseconds, and 64 bits of nanoseconds end in 2262.
    logical.fraction_digits = 6;
  }
  if (fixes_scales_ && logical.kind == decimal &&
      (type.name() != decimal_name || type.scale() == values::padded_decimal_scale)) {
    return schema::decimal(values::inferred_decimal_scale);
  }
  if (style_ == value_style::unchanged) return type;
  if (type.name() == decimal_name) {
    // Query engines round the decimals of all files to the scale of one of them.
    const bool widens = style_ == value_style::parquet && values::has_inferred_scales(given_);
    return widens && type.scale() < values::inferred_decimal_scale ? schema::decimal(values::inferred_decimal_scale)
                                                                   : type;
  }
  if (logical.kind == decimal) {
    if (style_ == value_style::text_times) return type;
    return style_ == value_style::bson ? schema::decimal(0) : schema::string();
  }
  if (style_ == value_style::json || style_ == value_style::text_times) return schema::string();
  if (!type.name().starts_with("io.debezium.")) return type;
  if (logical.kind == date) return schema::date();
  if (logical.kind != local_timestamp && logical.kind != instant) return schema::string();
  if (style_ == value_style::bson) return logical.fraction_digits == 3 ? schema::timestamp() : schema::string();
  schema out = schema::int64();
  if (has_typed_columns) {
    // An Avro file keeps the name, so that its records can be restored with their types.
    out = out.named(type.type() == schema_type::string ? "io.debezium.time.MicroTimestamp" : type.name());
    if (logical.kind == instant) out = out.parameter(values::utc_parameter, "true");
  }
  // The encoders of Parquet and Avro read these two.
  return out.parameter("moldau.timestamp.digits", std::to_string(logical.fraction_digits))
      .parameter("moldau.timestamp.zone", logical.kind == instant ? "UTC" : "");
}

schema value_styler::styled_schema(const schema& type) {
  if (!type) return type;
  const bool is_leaf = values::logical_type_of(type).kind != values::logical_kind::none;
  schema out = is_leaf ? styled_leaf(type)
                       : replace_member_types(type, [this](const schema& member) { return styled_schema(member); });
  if (out.is(type)) return type;
  out = out.optional(type.is_optional());
  const auto instead = type.default_value();
  return instead ? out.with_default(styled_value(type, out, *instead)) : out;
}

value value_styler::to_bson_date(const schema& given, const value& one) {
  auto time = values::read_time(values::logical_type_of(given), one);
  if (!time || time->infinity != 0) return values::to_readable(given, one);
  const std::int32_t finer_ns = time->nanoseconds % 1'000'000;
  has_cut_times_ |= finer_ns != 0;
  time->nanoseconds -= finer_ns;
  const std::optional<std::int64_t> ms = time->count(3);
  return ms ? value::timestamp(*ms) : values::to_readable(given, one);
}

value value_styler::styled_value(const schema& given, const schema& styled, const value& one) {
  return convert_leaves(given, styled, one, [this](const schema& from, const schema& to, const value& leaf) {
    return has_bson_dates_ && to.name() == timestamp_name ? to_bson_date(from, leaf) : to_styled_leaf(from, to, leaf);
  });
}

bool value_styler::changes(const schema& type) {
  if ((style_ == value_style::unchanged && !fixes_scales_) || !type) return false;
  if (!type.is(given_)) {
    given_ = type;
    styled_ = styled_schema(type);
  }
  return !styled_.is(given_);
}

void value_styler::apply(schema& type, value& content) {
  if (style_ == value_style::json) {
    if (type) content = values::to_readable(std::exchange(type, schema()), content);
  } else if (changes(type)) {
    content = styled_value(given_, styled_, content);
    type = styled_;
  }
}

}  // namespace moldau::connect
