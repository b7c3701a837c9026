#include "cdc/core/field_type.hpp"

#include <bit>
#include <limits>

#include "cdc/core/byte_reader.hpp"
#include "common/sql/times.hpp"
#include "core/values/base64.hpp"
#include "core/values/calendar.hpp"
#include "core/values/copy_marks.hpp"
#include "core/values/hex.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connectors::cdc {

namespace {

enum class time_unit : std::uint8_t { connect, iso_text, ms, us, ns };

time_unit unit_of(const field_type& type, time_mode mode) {
  switch (mode) {
    case time_mode::connect:
      return time_unit::connect;
    case time_mode::isostring:
      return time_unit::iso_text;
    case time_mode::microseconds:
      return time_unit::us;
    case time_mode::nanoseconds:
      return time_unit::ns;
    default:
      break;
  }
  if (type.kind == field_kind::time && mode == time_mode::adaptive_time_microseconds) return time_unit::us;
  return type.scale <= 3 ? time_unit::ms : time_unit::us;
}

schema time_schema(const field_type& type, time_mode mode) {
  const bool is_date = type.kind == field_kind::date;
  const bool is_time = type.kind == field_kind::time;
  const std::string name = is_date ? "Date" : is_time ? "Time" : "Timestamp";
  const time_unit unit = unit_of(type, mode);
  if (unit == time_unit::connect) return is_date ? schema::date() : is_time ? schema::time() : schema::timestamp();
  if (unit == time_unit::iso_text) return debezium_schema(schema_type::string, "time.Iso" + name);
  if (is_date || (is_time && unit == time_unit::ms)) return debezium_schema(schema_type::int32, "time." + name);
  const std::string prefix = unit == time_unit::ms ? "time." : unit == time_unit::us ? "time.Micro" : "time.Nano";
  return debezium_schema(schema_type::int64, prefix + name);
}

schema decimal_schema(const field_type& type, decimal_mode mode) {
  if (mode != decimal_mode::precise) return mode == decimal_mode::string ? schema::string() : schema::float64();
  if (type.kind == field_kind::variable_decimal) {
    return debezium_schema(schema_type::structure, "data.VariableScaleDecimal")
        .documented("Variable scaled decimal")
        .field("scale", schema::int32())
        .field("value", schema::bytes());
  }
  const schema out = schema::decimal(type.scale);
  return type.precision > 0 ? out.parameter("connect.decimal.precision", std::to_string(type.precision)) : out;
}

schema labelled_schema(const field_type& type, schema_type base) {
  if (type.logical_name.empty()) return schema::of(base);
  schema out = debezium_schema(base, type.logical_name);
  if (!type.logical_name.starts_with("data.Enum")) return out;
  return out.parameter("allowed", join(type.labels, ","));
}

schema scalar_schema(const field_type& type, const type_modes& modes) {
  switch (type.kind) {
    case field_kind::omitted:
    case field_kind::text: {
      const schema text = labelled_schema(type, schema_type::string);
      return type.postgres_type.empty() ? text : text.parameter(values::postgres_type_parameter, type.postgres_type);
    }
    case field_kind::boolean:
      return schema::boolean();
    case field_kind::int8:
      return schema::int8();
    case field_kind::int16:
      return schema::int16();
    case field_kind::int32:
      return labelled_schema(type, schema_type::int32);
    case field_kind::int64:
      return schema::int64();
    case field_kind::float32:
      return schema::float32();
    case field_kind::float64:
      return schema::float64();
    case field_kind::decimal:
    case field_kind::variable_decimal:
      return decimal_schema(type, modes.decimals);
    case field_kind::bytes:
      return modes.binary == binary_mode::bytes ? schema::bytes() : schema::string();
    case field_kind::bits:
      return debezium_schema(schema_type::bytes, "data.Bits").parameter("length", std::to_string(type.precision));
    case field_kind::date:
    case field_kind::time:
    case field_kind::timestamp:
      return time_schema(type, modes.times);
    case field_kind::zoned_time:
      return debezium_schema(schema_type::string, "time.ZonedTime");
    case field_kind::zoned_timestamp:
      return debezium_schema(schema_type::string, "time.ZonedTimestamp");
    case field_kind::interval:
      return modes.has_text_intervals ? debezium_schema(schema_type::string, "time.Interval")
                                      : debezium_schema(schema_type::int64, "time.MicroDuration");
    case field_kind::point:
      return debezium_schema(schema_type::structure, "data.geometry.Point")
          .documented("Geometry (POINT)")
          .field("x", schema::float64())
          .field("y", schema::float64())
          .field("wkb", schema::bytes().optional())
          .field("srid", schema::int32().optional());
    case field_kind::geometry:
      return debezium_schema(schema_type::structure, "data.geometry." + type.logical_name)
          .versioned(2)
          .documented(type.logical_name)
          .field("wkb", schema::bytes())
          .field("srid", schema::int32().optional())
          .field("extensions", schema::map(schema::string(), schema::string()).optional());
    case field_kind::hstore:
      return modes.has_hstore_maps ? schema::map(schema::string(), schema::string().optional())
                                   : debezium_schema(schema_type::string, "data.Json");
  }
  return {};
}

template <typename Number>
result<value> parsed_number(std::string_view text) {
  Number out{};
  const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), out);
  if (failure == std::errc() && end == text.data() + text.size()) return value(out);
  if constexpr (std::is_floating_point_v<Number>) {
    // Some standard libraries refuse subnormal numbers.
    const std::string copy(text);
    char* stop = nullptr;
    out = static_cast<Number>(std::strtod(copy.c_str(), &stop));
    if (!copy.empty() && stop == copy.c_str() + copy.size() && std::isfinite(out) && out != 0) return value(out);
  }
  return unconvertible(text);
}

/// `parse_decimal` without its allocations, for up to 18 digits of which exactly `scale` follow the point.
std::optional<value> short_decimal(std::string_view text, std::int32_t scale) {
  const bool is_negative = text.starts_with('-');
  if (is_negative) text.remove_prefix(1);
  if (text.empty() || text.size() > 18 || scale < 0 || std::cmp_greater_equal(scale, text.size())) return std::nullopt;
  const std::size_t point = scale == 0 ? text.size() : text.size() - 1 - static_cast<std::size_t>(scale);
  std::int64_t number = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (i == point ? text[i] != '.' : text[i] < '0' || text[i] > '9') return std::nullopt;
    if (i != point) number = number * 10 + (text[i] - '0');
  }
  if (is_negative) number = -number;
  const std::size_t size =
      static_cast<std::size_t>(std::bit_width(static_cast<std::uint64_t>(number < 0 ? ~number : number))) / 8 + 1;
  std::byte bytes[8];
  for (std::size_t i = 0; i < size; ++i) bytes[i] = static_cast<std::byte>(number >> (8 * (size - 1 - i)));
  return value::decimal({bytes, size}, scale);
}

void append_digits(std::string& to, std::int64_t number, std::size_t width) {
  char digits[20];
  const auto size = static_cast<std::size_t>(std::to_chars(digits, digits + sizeof digits, number).ptr - digits);
  if (size < width) to.append(width - size, '0');
  to.append(digits, size);
}

void append_iso_date(std::string& to, std::int64_t days) {
  const values::civil_date date = values::to_civil(days);
  if (date.year < 0 || date.year > 9999) to += date.year < 0 ? '-' : '+';
  append_digits(to, std::abs(date.year), 4);
  to += '-';
  append_digits(to, date.month, 2);
  to += '-';
  append_digits(to, date.day, 2);
}

/// With so many digits after the point; -1: as many as are needed.
void append_iso_time(std::string& to, std::int64_t us, int digits) {
  append_digits(to, us / 3'600'000'000, 2);
  to += ':';
  append_digits(to, us / 60'000'000 % 60, 2);
  to += ':';
  append_digits(to, us / 1'000'000 % 60, 2);
  if (digits == 0 || (digits < 0 && us % 1'000'000 == 0)) return;
  to += '.';
  append_digits(to, us % 1'000'000, 6);
  to.resize(digits < 0 ? to.find_last_not_of('0') + 1 : to.size() - 6 + static_cast<std::size_t>(std::min(digits, 6)));
}

value iso_timestamp(std::int64_t us, int digits) {
  if (sql::is_infinite(us)) return us > 0 ? "infinity" : "-infinity";
  std::string out;
  out.reserve(32);
  append_iso_date(out, values::floor_div(us, sql::us_per_day));
  out += 'T';
  append_iso_time(out, values::floor_mod(us, sql::us_per_day), digits);
  out += 'Z';
  return out;
}

value date_in_unit(std::int32_t days, time_unit unit) {
  if (unit != time_unit::iso_text) return unit == time_unit::connect ? value::date(days) : value(days);
  using limits = std::numeric_limits<std::int32_t>;
  if (days == limits::max() || days == limits::min()) return days > 0 ? "infinity" : "-infinity";
  std::string out;
  append_iso_date(out, days);
  return out + "Z";
}

result<value> time_in_unit(std::int64_t us, time_unit unit) {
  if (unit == time_unit::us || unit == time_unit::ns) return value(unit == time_unit::us ? us : us * 1000);
  if (us < 0 || us > sql::us_per_day) {
    return unconvertible(sql::time_text(us, 6), "set time.precision.mode=adaptive_time_microseconds");
  }
  const auto ms = static_cast<std::int32_t>(us / 1000);
  if (unit != time_unit::iso_text) return unit == time_unit::connect ? value::time(ms) : value(ms);
  std::string out;
  append_iso_time(out, us, -1);
  return value(out + "Z");
}

result<value> timestamp_in_unit(std::int64_t us, time_unit unit) {
  if (unit == time_unit::iso_text) return iso_timestamp(us, -1);
  if (unit == time_unit::us || (unit == time_unit::ns && sql::is_infinite(us))) return value(us);
  if (unit == time_unit::ns) {
    std::int64_t ns = 0;
    if (!__builtin_mul_overflow(us, 1000, &ns)) return value(ns);
    return unconvertible(sql::timestamp_text(us), "set time.precision.mode=microseconds");
  }
  std::int64_t ms = values::floor_div(us, 1000);
  if (sql::is_infinite(us)) ms = us > 0 ? sql::infinity_ms : sql::minus_infinity_ms;
  return unit == time_unit::connect ? value::timestamp(ms) : value(ms);
}

value zero_of(const schema& type) {
  if (type.is_optional()) return {};
  switch (type.type()) {
    case schema_type::boolean:
      return false;
    case schema_type::int32:
      return 0;
    case schema_type::int64:
      return std::int64_t{0};
    case schema_type::float64:
      return 0.0;
    case schema_type::bytes:
      return value::bytes({});
    case schema_type::map:
      return value::map(std::span<const value::entry>());
    case schema_type::structure: {
      std::vector<value> fields(type.field_count());
      for (std::size_t i = 0; i < fields.size(); ++i) fields[i] = zero_of(type.field_type(i));
      return value::structure(type, fields);
    }
    default:
      return "";
  }
}

}  // namespace

schema debezium_schema(schema_type type, std::string_view name) {
  return schema(schema_parts{.type = type, .name = "io.debezium." + std::string(name), .version = 1});
}

std::unexpected<error> unconvertible(std::string_view text, std::string_view advice) {
  return bad_data("holds '" + std::string(text.substr(0, 100)) + "', which its field can't hold" +
                  (advice.empty() ? "" : ": " + std::string(advice)));
}

field_converter::field_converter(field_type type, const type_modes& modes)
    : type_(std::move(type)), modes_(modes), schema_(scalar_schema(type_, modes)) {}

schema field_converter::column_schema() const {
  if (!type_.is_array) return schema_;
  // Any array may hold a null, although Debezium makes the items of an array of enumerations required.
  return schema::array(schema_.optional());
}

value field_converter::zero() const {
  if (type_.is_array) return value::array(std::span<const value>());
  if (type_.kind >= field_kind::int8 && type_.kind <= field_kind::variable_decimal) return from_number("0").value();
  if (type_.kind == field_kind::zoned_timestamp) return "1970-01-01T00:00:00Z";
  if (type_.kind >= field_kind::date && type_.kind <= field_kind::zoned_time) return from_time(0).value();
  return zero_of(schema_);
}

result<value> field_converter::from_number(std::string_view text) const {
  switch (type_.kind) {
    case field_kind::int8:
      return parsed_number<std::int8_t>(text);
    case field_kind::int16:
      return parsed_number<std::int16_t>(text);
    case field_kind::int32:
      return parsed_number<std::int32_t>(text);
    case field_kind::int64:
      return parsed_number<std::int64_t>(text);
    case field_kind::float32:
      return parsed_number<float>(text);
    case field_kind::float64:
      return parsed_number<double>(text);
    default:
      return from_decimal(text);
  }
}

result<value> field_converter::from_decimal(std::string_view text) const {
  if (modes_.decimals == decimal_mode::floating) return parsed_number<double>(text);
  if (text == "NaN" || text.ends_with("Infinity")) {
    if (modes_.decimals == decimal_mode::precise) return unconvertible(text, "set decimal.handling.mode=string");
    return value(text == "NaN" ? "NAN" : text.starts_with('-') ? "NEGATIVE_INFINITY" : "POSITIVE_INFINITY");
  }
  if (modes_.decimals == decimal_mode::string) return value(text);
  std::int32_t scale = type_.scale;
  if (type_.kind == field_kind::variable_decimal) {
    const std::size_t point = text.find('.');
    if (point != std::string_view::npos) text = text.substr(0, text.find_last_not_of('0') + 1);
    if (text.ends_with('.')) text.remove_suffix(1);
    scale = point < text.size() ? static_cast<std::int32_t>(text.size() - point - 1) : 0;
  }
  std::optional<value> out = short_decimal(text, scale);
  if (!out) {
    auto parsed = connect::parse_decimal(text, scale);
    if (!parsed) return unconvertible(text);
    out = *std::move(parsed);
  }
  if (type_.kind != field_kind::variable_decimal) return *std::move(out);
  return value::structure(schema_, {scale, value::bytes(out->bytes())});
}

value field_converter::from_bytes(std::string_view bytes) const {
  if (modes_.binary == binary_mode::bytes) return value::bytes(as_bytes(bytes));
  if (modes_.binary == binary_mode::hex) return values::to_hex(bytes);
  std::string out;
  values::append_base64(out, as_bytes(bytes));
  if (modes_.binary == binary_mode::base64_url_safe) {
    std::ranges::replace(out, '+', '-');
    std::ranges::replace(out, '/', '_');
  }
  return out;
}

result<value> field_converter::from_time(std::int64_t number) const {
  const time_unit unit = unit_of(type_, modes_.times);
  switch (type_.kind) {
    case field_kind::date:
      return date_in_unit(static_cast<std::int32_t>(number), unit);
    case field_kind::time:
      return time_in_unit(number, unit);
    case field_kind::zoned_time:
      return time_in_unit(number, time_unit::iso_text);
    case field_kind::zoned_timestamp:
      return iso_timestamp(number, type_.scale);
    default:
      return timestamp_in_unit(number, unit);
  }
}

result<value> field_converter::from_wkb(std::string_view wkb, const value& srid) const {
  const value bytes = value::bytes(as_bytes(wkb));
  if (type_.kind == field_kind::geometry) return value::structure(schema_, {bytes, srid});
  byte_reader in(wkb);
  const bool is_little_endian = in.byte() == 1;
  in.take(4);
  const auto coordinate = [&] {
    return std::bit_cast<double>(is_little_endian ? in.little_endian(8) : in.big_endian(8));
  };
  const double x = coordinate();
  const double y = coordinate();
  if (!in.ok()) return bad_data("holds a malformed point");
  return value::structure(schema_, {x, y, bytes, srid});
}

}  // namespace moldau::connectors::cdc
