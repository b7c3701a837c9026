#include "connect/transforms/values.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <cstdlib>
#include <utility>

#include "connect/data/date_format.hpp"
#include "connect/data/guess.hpp"
#include "core/values/calendar.hpp"
#include "core/values/common_settings.hpp"
#include "core/values/inferred_types.hpp"
#include "core/values/marked_times.hpp"
#include "core/values/numbers.hpp"
#include "core/values/quick_typed_json.hpp"
#include "core/values/unlikely_times.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connect {
namespace {

std::optional<schema_type> parse_cast_type(std::string_view text) {
  constexpr std::array<std::pair<std::string_view, schema_type>, 8> all = {{{"int8", schema_type::int8},
                                                                            {"int16", schema_type::int16},
                                                                            {"int32", schema_type::int32},
                                                                            {"int64", schema_type::int64},
                                                                            {"float32", schema_type::float32},
                                                                            {"float64", schema_type::float64},
                                                                            {"boolean", schema_type::boolean},
                                                                            {"string", schema_type::string}}};
  for (const auto& [name, type] : all) {
    if (detail::equals_without_case(name, text)) return type;
  }
  return std::nullopt;
}

result<value> parse_boolean(std::string_view text) {
  const auto is_text = [&](std::string_view word) { return detail::equals_without_case(detail::trim(text), word); };
  if (std::ranges::any_of(std::array{"true", "t", "yes", "y", "on", "1"}, is_text)) return value(true);
  if (std::ranges::any_of(std::array{"false", "f", "no", "n", "off", "0"}, is_text)) return value(false);
  return bad_data(fmt::format("'{}' isn't a boolean, such as true, yes, Y or 1", text.substr(0, 100)));
}

result<value> cast_value(const value& from, schema_type to, bool is_exact) {
  if (from.is_null()) return from;
  const value_kind kind = from.kind();
  if (kind == value_kind::array || kind == value_kind::map || kind == value_kind::structure) {
    return bad_data("Cast transformation does not support casting to/from structs, lists and maps");
  }
  if (to == schema_type::string) return value(plain_text(from));
  if (kind == value_kind::bytes) return bad_data("Cast transformation does not support casting bytes to numbers");
  const bool is_text = kind == value_kind::string;
  if (to == schema_type::boolean) {
    if (is_exact && is_text) return parse_boolean(from.text());
    if (is_exact && (kind == value_kind::decimal ? values::has_fraction(from) : from.number() != 0)) return value(true);
    if (is_text) return value(detail::equals_without_case(from.text(), "true"));
    return value(!values::is_below_one(from));
  }
  return is_text ? values::parse_number(from.text(), to) : values::convert_number(from, to);
}

/// A number as it was written. Unlike a double, a long double holds every int64.
long double written_number(const value& number) {
  const std::string text = number.kind() == value_kind::decimal ? decimal_text(number) : plain_text(number);
  return std::strtold(text.c_str(), nullptr);
}

/// Empty if the cast has kept the value's meaning.
std::string_view cast_surprise(const value& from, const value& to) {
  const auto is_floating = [](const value& one) {
    return one.kind() == value_kind::float32 || one.kind() == value_kind::float64;
  };
  if (from.is_null() || to.kind() == value_kind::string || from.kind() == to.kind()) return {};
  const bool is_text = from.kind() == value_kind::string;
  const bool is_decimal = from.kind() == value_kind::decimal;
  const bool has_lost_fraction =
      !is_floating(to) &&
      (is_decimal ? values::has_fraction(from) : is_floating(from) && from.number() != std::trunc(from.number()));
  if (to.kind() == value_kind::boolean) {
    if (to.boolean()) return {};
    if (has_lost_fraction) return "a number between -1 and 1 became false";
    const bool is_false = !is_text || from.text() == "0" || detail::equals_without_case(from.text(), "false");
    return is_false ? "" : "a text such as 1 or yes became false; only the text true becomes true";
  }
  if (has_lost_fraction) return "a number's fraction was cut off";
  if (is_text) {
    const std::string_view digits = from.text().substr(from.text().starts_with('-') ? 1 : 0);
    if (digits.starts_with('0') && digits.find_first_of("0123456789", 1) == 1) return "a text lost its leading zeros";
  }
  if (!is_floating(to) || std::isnan(to.number()) || (is_floating(from) && from.number() == to.number())) return {};
  const bool is_whole = !is_text && !is_decimal && !is_floating(from);
  const long double given = is_whole ? static_cast<long double>(from.integer()) : written_number(from);
  return given == static_cast<long double>(to.number()) || given == written_number(to) ? "" : "a number was rounded";
}

/// Errors: a cast that has made another number. A fraction's nearest float is the point of a cast, and passes.
result<void> check_exact_cast(const value& from, const value& to) {
  const bool is_floating = to.kind() == value_kind::float32 || to.kind() == value_kind::float64;
  if (to.kind() == value_kind::boolean || cast_surprise(from, to).empty()) return {};
  const long double given = written_number(from);
  if (given == static_cast<long double>(to.number()) || (is_floating && given != std::trunc(given))) return {};
  if (!is_floating && from.kind() == value_kind::string) return {};
  return bad_data(
      fmt::format("Cast would change {} to {}. Choose a type that holds it, or round it with the SQL transform",
                  plain_text(from), plain_text(to)));
}

/// `parts` with the type `to`, and with the optionality and the default of `from`.
result<schema_parts> cast_schema(const schema& from, schema_type to, schema_parts parts, bool is_exact) {
  parts.type = to;
  parts.is_optional = from.is_optional();
  if (const auto instead = from.default_value()) {
    MOLDAU_TRY_ASSIGN(parts.default_value, cast_value(*instead, to, is_exact));
  }
  return parts;
}

result<std::int64_t> scaled_time(std::int64_t count, std::int64_t factor) {
  std::int64_t product = 0;
  if (__builtin_mul_overflow(count, factor, &product)) {
    return bad_data(fmt::format("The time {} is out of range in its new unit; check unix.precision", count));
  }
  return product;
}

}  // namespace

config_definition cast::definition() {
  return {{.name = "spec",
           .type = config_type::list,
           .is_required = true,
           .importance = importance::high,
           .doc = "field:type pairs, or one type for the whole. Types: int8, int16, int32, int64, float32, float64, "
                  "boolean, string.",
           .check = [](std::string_view text) -> std::string {
             cast alone;
             const auto done = alone.configure(settings({}, {{"spec", std::string(text)}}));
             return done ? "" : done.error().message;
           }},
          replace_null_key()};
}
result<void> cast::configure(const settings& with) {
  const auto pairs = with.list("spec");
  for (const std::string& one : pairs) {
    const auto colon = one.rfind(':');
    const auto type = parse_cast_type(detail::trim(colon == std::string::npos ? one : one.substr(colon + 1)));
    if (!type) return fail(errc::invalid_argument, fmt::format("spec: '{}' names no type", one));
    if (colon != std::string::npos) {
      fields_.insert_or_assign(std::string(detail::trim(std::string_view(one).substr(0, colon))), *type);
    } else if (pairs.size() > 1) {
      return fail(errc::invalid_argument, "spec: one type for the whole can't stand beside others");
    } else {
      whole_ = type;
    }
  }
  if (!whole_ && fields_.empty()) return fail(errc::invalid_argument, "spec: it names no type");
  keeps_types_ = values::common::is_on(with, values::common::typed_values);
  replaces_null_ = with.flag("replace.null.with.default");
  return {};
}
value cast::prepare(const schema& type, const value& from, schema_type to) const {
  if (!keeps_types_ || !type.name().starts_with("io.debezium.")) return from;
  const bool is_decimal = values::logical_type_of(type).kind == values::logical_kind::decimal;
  return is_decimal || to == schema_type::string ? values::to_readable(type, from) : from;
}
result<value> cast::cast_field(std::string_view name, const value& from, schema_type to) {
  result<value> out = cast_value(from, to, keeps_types_);
  if (out && keeps_types_) {
    const result<void> checked = check_exact_cast(from, *out);
    out = checked ? result<value>(values::declare_number(*out)) : std::unexpected(checked.error());
  }
  if (out) {
    if (!keeps_types_ || to != schema_type::boolean) warn_once(name, cast_surprise(from, *out));
  } else if (!name.empty()) {
    out.error().message += fmt::format(", in the field '{}'", name);
    if (from == value(""))
      out.error().message += ". To read a CSV file's empty cells as null, add csv.null=empty to its source";
  }
  return out;
}
result<typed_value> cast::change(typed_value part, record&) {
  if (part.value.is_null()) return part;
  if (whole_) {
    MOLDAU_TRY_ASSIGN(value changed, cast_field("", part.value, *whole_));
    if (!part.schema) return typed_value{{}, std::move(changed)};
    const auto make_schema = [&] {
      // A logical type's name would no longer be true.
      const bool is_logical = values::kind_of(part.schema) != static_cast<value_kind>(part.schema.type());
      return cast_schema(part.schema, *whole_, is_logical ? schema_parts() : basics_of(part.schema), keeps_types_);
    };
    MOLDAU_TRY_ASSIGN(schema type, schemas_.get(part.schema, make_schema));
    return typed_value{std::move(type), std::move(changed)};
  }
  MOLDAU_TRY(need_fields(part));
  if (!part.schema) {
    std::vector<value::entry> entries = entries_of(part.value);
    for (const auto& [name, type] : fields_) {
      MOLDAU_TRY_ASSIGN(value changed, cast_field(name, part.value[name], type));
      put_entry(entries, name, std::move(changed));
    }
    return typed_value{{}, value::map(entries)};
  }
  const auto make_schema = [&]() -> result<schema_parts> {
    schema_parts parts = part.schema.parts();
    parts.default_value.reset();
    for (auto& [name, field] : parts.fields) {
      const auto wanted = fields_.find(name);
      if (wanted == fields_.end()) continue;
      MOLDAU_TRY_ASSIGN(const schema_parts changed, cast_schema(field, wanted->second, {}, keeps_types_));
      field = schema(changed);
    }
    return parts;
  };
  MOLDAU_TRY_ASSIGN(const schema type, schemas_.get(part.schema, make_schema));
  std::vector<value> fields;
  for (std::size_t i = 0; i < part.schema.field_count(); ++i) {
    value field = field_value(part.value, i, replaces_null_);
    if (const auto wanted = fields_.find(part.schema.field_name(i)); wanted != fields_.end()) {
      const value given = prepare(part.schema.field_type(i), field, wanted->second);
      MOLDAU_TRY_ASSIGN(field, cast_field(wanted->first, given, wanted->second));
    }
    fields.push_back(std::move(field));
  }
  return typed_value{type, value::structure(type, fields)};
}

config_definition timestamp_converter::definition() {
  return {{.name = "field", .default_value = "", .importance = importance::high, .doc = "Empty: the whole."},
          {.name = "target.type",
           .is_required = true,
           .importance = importance::high,
           .doc = "What it becomes.",
           .choices = {"string", "unix", "Date", "Time", "Timestamp"}},
          {.name = "format", .default_value = "", .doc = "How text looks, as Java's SimpleDateFormat has it."},
          {.name = "unix.precision",
           .default_value = "milliseconds",
           .importance = importance::low,
           .doc = "What a number counts.",
           .choices = {"nanoseconds", "microseconds", "milliseconds", "seconds"}},
          replace_null_key()};
}
result<void> timestamp_converter::configure(const settings& with) {
  field_ = with.text("field");
  target_ = with.text("target.type");
  MOLDAU_TRY_ASSIGN(format_, date_format::compile(with.text("format")));
  if (target_ == "string" && format_.empty()) {
    return fail(errc::invalid_argument,
                "TimestampConverter requires format option to be specified when using string "
                "timestamps");
  }
  keeps_types_ = values::common::is_on(with, values::common::typed_values);
  const std::string_view mistake = format_.pattern_surprise(keeps_types_);
  if (keeps_types_ && !mistake.empty()) return fail(errc::invalid_argument, std::string(mistake));
  warn_once(field_, mistake);
  configured_at_ms_ = std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
  const std::string_view precision = with.text("unix.precision");
  units_ = precision == "seconds"        ? -1000
           : precision == "microseconds" ? 1000
           : precision == "nanoseconds"  ? 1'000'000
                                         : 1;
  replaces_null_ = with.flag("replace.null.with.default");
  return {};
}
result<date_format::precise_time> timestamp_converter::to_precise_time(const schema& type, const value& from) {
  const values::logical_type logical = values::logical_type_of(type);
  if (logical.kind >= values::logical_kind::date && logical.kind <= values::logical_kind::instant) {
    MOLDAU_TRY_ASSIGN(values::exact_time time, values::read_time(logical, from));
    const std::int32_t finer_ns = time.nanoseconds % 1'000'000;
    time.nanoseconds -= finer_ns;
    const std::optional<std::int64_t> ms = time.count(3);
    if (!ms) return bad_data("TimestampConverter can't convert an infinite time");
    return precise_time{*ms, finer_ns};
  }
  if (from.kind() == value_kind::string && !format_.empty()) {
    return format_.parse_exactly(from.text(), configured_at_ms_, target_ == "Date");
  }
  MOLDAU_TRY_ASSIGN(const std::int64_t ms, to_ms(from));
  if (from.kind() != value_kind::int64 || units_ <= 1) return precise_time{ms};
  return precise_time{values::floor_div(from.integer(), units_),
                      static_cast<std::int32_t>(values::floor_mod(from.integer(), units_) * (1'000'000 / units_))};
}
schema timestamp_converter::finer_schema(const schema& given) const {
  using enum values::logical_kind;
  if (!keeps_types_ || (target_ != "Timestamp" && target_ != "Time")) return {};
  const values::logical_type logical = values::logical_type_of(given);
  const bool is_text = logical.kind == none && given.type() == schema_type::string;
  const int unix_digits = units_ == 1000 ? 6 : units_ > 1000 ? 9 : 3;
  const int digits = is_text ? format_.fraction_digits() : logical.kind == none ? unix_digits : logical.fraction_digits;
  if (digits <= 3) return {};
  if (target_ == "Timestamp" && (logical.kind == instant || (is_text && format_.has_zone()))) {
    return schema::string().named("io.debezium.time.ZonedTimestamp");
  }
  // 64 bits of nanoseconds end in 2262, and databases write only microseconds as text.
  const bool has_ns = digits > 6 && (is_text || given.type() != schema_type::string);
  return schema::int64().named(fmt::format("io.debezium.time.{}{}", has_ns ? "Nano" : "Micro", target_));
}
result<value> timestamp_converter::convert_exactly(const schema& type, const value& from) {
  const schema& known = type ? type : values::marked_time_type(from);
  MOLDAU_TRY_ASSIGN(precise_time time, to_precise_time(known, from));
  if (target_ == "string") return value(format_.format_exactly(time));
  const schema finer = finer_schema(known                               ? known
                                    : from.kind() == value_kind::string ? schema::string()
                                                                        : schema::int64());
  if (target_ == "Date" || (target_ == "unix" && units_ <= 1) || (!finer && time.ns == 0)) return from_ms(time.ms);
  if (target_ == "Time") time.ms = values::floor_mod(time.ms, values::ms_per_day);
  const values::exact_time exact{values::floor_div(time.ms, 1000),
                                 static_cast<std::int32_t>(values::floor_mod(time.ms, 1000) * 1'000'000 + time.ns)};
  if (target_ == "unix") {
    MOLDAU_TRY_ASSIGN(const value count, from_ms(time.ms));
    return value(count.integer() + time.ns / (1'000'000 / units_));
  }
  if (!finer) return bad_data("The time has more digits after its seconds than the format. Write one S for each");
  const values::logical_type logical = values::logical_type_of(finer);
  if (!type || finer.type() == schema_type::string) {
    return values::mark_time(logical.kind, value(values::time_text(logical.kind, exact)));
  }
  const std::optional<std::int64_t> count = exact.count(logical.fraction_digits);
  if (!count) return bad_data("The time has more digits after its seconds than the format, or is out of range");
  return value(*count);
}
result<std::int64_t> timestamp_converter::to_ms(const value& from) {
  switch (from.kind()) {
    case value_kind::date:
      return from.integer() * values::ms_per_day;
    case value_kind::time:
    case value_kind::timestamp:
      return from.integer();
    case value_kind::int64:
      // A time of day is a small number.
      if (const std::string doubt =
              values::describe_unlikely_time(from.integer(), units_ < 0 ? 1'000'000'000 : 1'000'000 / units_, field_);
          !doubt.empty() && target_ != "Time" && from.integer() >= values::ms_per_day) {
        warn_of_unlikely_time("the " + doubt +
                              ". Set unix.precision to its unit: seconds, milliseconds, microseconds or nanoseconds");
      } else if (units_ > 1 && from.integer() % units_ != 0 && target_ != "Date" && !keeps_types_) {
        warn_once(field_, "a time lost its digits below a millisecond");
      }
      return units_ < 0 ? scaled_time(from.integer(), -units_) : from.integer() / units_;
    case value_kind::string: {
      if (format_.empty()) return bad_data("TimestampConverter needs a format to read text");
      std::string_view surprise;
      auto parsed = format_.parse(from.text(), configured_at_ms_, &surprise);
      warn_once(field_, surprise);
      return parsed;
    }
    default:
      return bad_data("TimestampConverter does not support this type; numbers have to be int64");
  }
}
result<value> timestamp_converter::from_ms(std::int64_t ms) const {
  if (target_ == "string") return value(format_.format(ms));
  if (target_ == "Time") return value::time(static_cast<std::int32_t>(values::floor_mod(ms, values::ms_per_day)));
  if (target_ == "Timestamp") return value::timestamp(ms);
  if (target_ == "Date") {
    const std::int64_t days = values::floor_div(ms, values::ms_per_day);
    if (!std::in_range<std::int32_t>(days)) return bad_data(fmt::format("The time {} is out of range for a Date", ms));
    return value::date(static_cast<std::int32_t>(days));
  }
  if (units_ < 0) return value(ms / -units_);
  MOLDAU_TRY_ASSIGN(const std::int64_t count, scaled_time(ms, units_));
  return value(count);
}
result<value> timestamp_converter::converted(const schema& type, const value& from) {
  if (from.is_null()) return from;
  const auto convert_as_kafka = [&]() -> result<value> {
    MOLDAU_TRY_ASSIGN(const std::int64_t ms, to_ms(from));
    return from_ms(ms);
  };
  result<value> out = keeps_types_ ? convert_exactly(type, from) : convert_as_kafka();
  if (!out && !field_.empty()) out.error().message += fmt::format(", in the field '{}'", field_);
  return out;
}
schema timestamp_converter::target_schema(const schema& given) const {
  if (const schema finer = finer_schema(given)) return finer.optional(given.is_optional());
  const schema plain = target_ == "string"      ? schema::string()
                       : target_ == "Date"      ? schema::date()
                       : target_ == "Time"      ? schema::time()
                       : target_ == "Timestamp" ? schema::timestamp()
                                                : schema::int64();
  return plain.optional(given.is_optional());
}
result<value> timestamp_converter::converted_structure(const value& from, const schema& type) {
  if (from.is_null()) return from;
  MOLDAU_TRY(check_structure(type, from));
  std::vector<value> fields;
  for (std::size_t i = 0; i < type.field_count(); ++i) {
    value field = field_value(from, i, replaces_null_);
    if (type.field_name(i) == field_) {
      MOLDAU_TRY_ASSIGN(field, converted(from.type().field_type(i), field));
    }
    fields.push_back(std::move(field));
  }
  return value::structure(type, fields);
}
result<typed_value> timestamp_converter::change(typed_value part, record&) {
  if (field_.empty()) {
    MOLDAU_TRY_ASSIGN(part.value, converted(part.schema, part.value));
    if (!part.schema) return part;
    const auto make_schema = [&] { return target_schema(part.schema).parts(); };
    MOLDAU_TRY_ASSIGN(part.schema, schemas_.get(part.schema, make_schema));
    return part;
  }
  if (part.value.is_null() && (!part.schema || part.schema.type() != schema_type::structure)) return part;
  if (!part.value.is_null()) MOLDAU_TRY(need_fields(part));
  if (!part.schema) {
    std::vector<value::entry> entries = entries_of(part.value);
    MOLDAU_TRY_ASSIGN(value changed, converted({}, part.value[field_]));
    put_entry(entries, field_, std::move(changed));
    return typed_value{{}, value::map(entries)};
  }
  const auto make_schema = [&]() -> result<schema_parts> {
    schema_parts parts = part.schema.parts();
    for (auto& [name, field] : parts.fields) {
      if (name == field_) field = target_schema(field);
    }
    if (const auto instead = std::exchange(parts.default_value, std::nullopt)) {
      MOLDAU_TRY_ASSIGN(parts.default_value, converted_structure(*instead, schema(parts)));
    }
    return parts;
  };
  MOLDAU_TRY_ASSIGN(part.schema, schemas_.get(part.schema, make_schema));
  MOLDAU_TRY_ASSIGN(part.value, converted_structure(part.value, part.schema));
  return part;
}

config_definition set_schema_metadata::definition() {
  return {{.name = "schema.name", .importance = importance::high, .doc = "The schema's new name."},
          {.name = "schema.version",
           .type = config_type::int32,
           .importance = importance::high,
           .doc = "The schema's new version."},
          replace_null_key()};
}
result<void> set_schema_metadata::configure(const settings& with) {
  if (with.has("schema.name")) name_ = with.text("schema.name");
  if (with.has("schema.version")) version_ = static_cast<std::int32_t>(with.integer("schema.version"));
  if (!name_ && !version_) return fail(errc::invalid_argument, "Neither schema name nor version configured");
  replaces_null_ = with.flag("replace.null.with.default");
  return {};
}
result<typed_value> set_schema_metadata::change(typed_value part, record&) {
  if (part.value.is_null() && !part.schema) return part;
  if (!part.schema) return bad_data("Schema required for [updating schema metadata]");
  const auto make_schema = [&] {
    schema_parts parts = part.schema.parts();
    if (name_) parts.name = *name_;
    if (version_) parts.version = version_;
    return parts;
  };
  MOLDAU_TRY_ASSIGN(const schema type, schemas_.get(part.schema, make_schema));
  if (part.value.kind() == value_kind::structure) {
    MOLDAU_TRY(check_structure(part.schema, part.value));
    std::vector<value> fields;
    for (std::size_t i = 0; i < type.field_count(); ++i) fields.push_back(field_value(part.value, i, replaces_null_));
    part.value = value::structure(type, fields);
  }
  return typed_value{type, part.value};
}

}  // namespace moldau::connect
