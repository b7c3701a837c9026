#include "debezium_types.hpp"

#include <algorithm>
#include <limits>

#include "column_fit.hpp"
#include "type_names.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

constexpr std::string_view debezium_package = "io.debezium.";
/// The most that MariaDB and MySQL have.
constexpr std::int32_t variable_decimal_scale = 30;

/// "time.MicroTime" for io.debezium.time.MicroTime; empty for other packages, and for the items of an array without a
/// schema.
std::string_view debezium_name(const schema& type) {
  return type && type.name().starts_with(debezium_package) ? type.name().substr(debezium_package.size()) : "";
}

bool is_local_timestamp(std::string_view name) {
  return name == "time.Timestamp" || name == "time.MicroTimestamp" || name == "time.NanoTimestamp";
}

bool is_local_time(std::string_view name) {
  return name == "time.Time" || name == "time.MicroTime" || name == "time.NanoTime";
}

result<std::int64_t> debezium_microseconds(std::int64_t number, std::string_view name, const column& into,
                                           bool may_round) {
  std::optional<std::int64_t> us = number;
  if (name.starts_with("time.Nano") && !is_infinite(number)) {
    if (number % 1000 != 0 && !may_round) return refuse_rounding(into);
    us = floor_divide(number, 1000);
  } else if (name.starts_with("time.Time")) {
    us = microseconds_from_ms(number);
  }
  if (!us || (!is_infinite(*us) && (*us > time_limit_us || *us < -time_limit_us))) {
    return refuse_value(into, "a time this far from 1970");
  }
  return *us;
}

}  // namespace

bool is_debezium_type(const schema& type) {
  return type && !debezium_name(type.type() == schema_type::array ? type.items() : type).empty();
}

schema column_schema_for(const schema& type, bool has_time_types) {
  const std::string_view name = debezium_name(type);
  if (name == "data.VariableScaleDecimal") return schema::decimal(variable_decimal_scale);
  if (!has_time_types) return type;
  if (name == "time.Date" || name == "time.IsoDate") return schema::date();
  if (is_local_time(name) || name == "time.IsoTime") return schema::time().parameter(microseconds_parameter, "true");
  const bool is_zoned = name == "time.ZonedTimestamp";
  if (!is_zoned && !is_local_timestamp(name) && name != "time.IsoTimestamp") return type;
  const schema timestamp = schema::timestamp().parameter(microseconds_parameter, "true");
  return is_zoned ? timestamp.parameter(zoned_parameter, "true") : timestamp;
}

result<value> from_debezium_type(const value& one, const schema& type, const column& into, bool may_round) {
  if (one.is_null()) return one;
  if (type.type() == schema_type::array) {
    if (into.dimensions == 0 || one.kind() != value_kind::array) return one;
    std::vector<value> items;
    for (const value& item : one.items()) {
      MOLDAU_TRY_ASSIGN(value converted, from_debezium_type(item, type.items(), into, may_round));
      items.push_back(std::move(converted));
    }
    return value::array(items);
  }
  const std::string_view name = debezium_name(type);
  if (name == "data.VariableScaleDecimal" && into.type != column_type::text) {
    const std::int64_t scale = one["scale"].integer();
    if (std::abs(scale) > 100'000) return refuse_value(into, "a number of this magnitude");
    return value::decimal(one["value"].bytes(), static_cast<std::int32_t>(scale));
  }
  if (name == "data.Bits" && into.bits > 0) {
    // Debezium puts the lowest byte first.
    std::string bytes(as_text(one.bytes()));
    std::ranges::reverse(bytes);
    return value::bytes(as_bytes(bytes));
  }
  if (name == "time.MicroDuration" && into.declared == "interval") {
    return value(std::to_string(one.integer()) + " microseconds");
  }
  const bool counts_units =
      name == "time.Date" || name == "time.MicroDuration" || is_local_timestamp(name) || is_local_time(name);
  if (counts_units && into.type == column_type::text) {
    return refuse_value(into, "a date or time that comes as a number; change the column's type");
  }
  const bool is_instant_column = into.type == column_type::date || into.type == column_type::timestamp;
  if (!is_instant_column && into.type != column_type::time) return one;
  // These are local times despite their "Z".
  if (name.starts_with("time.Iso") && one.text().ends_with('Z')) {
    return value(one.text().substr(0, one.text().size() - 1));
  }
  if (name == "time.Date" && is_instant_column) return value::date(static_cast<std::int32_t>(one.integer()));
  if (is_instant_column ? !is_local_timestamp(name) : !is_local_time(name)) return one;
  MOLDAU_TRY_ASSIGN(const std::int64_t us, debezium_microseconds(one.integer(), name, into, may_round));
  if (is_infinite(us)) return value::timestamp(us > 0 ? infinity_ms : minus_infinity_ms);
  // As text without a zone, so that db.timezone doesn't shift a local time.
  return value(is_instant_column ? timestamp_text(us) : time_text(us, 6));
}

}  // namespace moldau::connectors::sql
