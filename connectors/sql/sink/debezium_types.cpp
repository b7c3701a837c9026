#include "sql/sink/debezium_types.hpp"

#include <algorithm>
#include <optional>

#include "core/values/logical_types.hpp"
#include "sql/dialects/column_fit.hpp"
#include "sql/dialects/type_names.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)
using values::logical_kind;

constexpr std::string_view debezium_package = "io.debezium.";
/// The most that MariaDB and MySQL have.
constexpr std::int32_t variable_decimal_scale = 30;

/// "time.MicroTime" for io.debezium.time.MicroTime; empty for other packages, and for the items of an array without a
/// schema.
std::string_view debezium_name(const schema& type) {
  return type && type.name().starts_with(debezium_package) ? type.name().substr(debezium_package.size()) : "";
}

/// For a date, time or timestamp column.
result<value> time_for_column(const value& one, values::logical_type type, const column& into, bool may_round) {
  if (one.kind() == value_kind::string) {
    // Debezium ends local times with a "Z" too.
    const bool is_local = type.kind != logical_kind::instant;
    return is_local && one.text().ends_with('Z') ? value(one.text().substr(0, one.text().size() - 1)) : one;
  }
  const bool is_time_of_day = type.kind == logical_kind::time;
  if (type.kind == logical_kind::duration || is_time_of_day != (into.type == column_type::time)) return one;
  if (type.kind == logical_kind::date) return value::date(static_cast<std::int32_t>(one.integer()));
  MOLDAU_TRY_ASSIGN(values::exact_time time, values::read_time(type, one));
  if (time.infinity != 0) return value::timestamp(time.infinity > 0 ? infinity_ms : minus_infinity_ms);
  if (time.nanoseconds % 1000 != 0 && !may_round) return refuse_rounding(into);
  time.nanoseconds -= time.nanoseconds % 1000;
  const std::optional<std::int64_t> us =
      type.fraction_digits == 3 ? microseconds_from_ms(one.integer()) : time.count(6);
  if (us && is_infinite(*us)) return value::timestamp(*us > 0 ? infinity_ms : minus_infinity_ms);
  if (!us || *us > time_limit_us || *us < -time_limit_us) return refuse_value(into, "a time this far from 1970");
  if (is_time_of_day) return value(time_text(*us, 6));
  // A local time has no zone, so that db.timezone doesn't shift it.
  return value(timestamp_text(*us) + (type.kind == logical_kind::instant ? "+00:00" : ""));
}

}  // namespace

bool is_debezium_type(const schema& type) {
  return type && !debezium_name(type.type() == schema_type::array ? type.items() : type).empty();
}

schema column_schema_for(const schema& type, bool has_time_types) {
  if (debezium_name(type).empty()) return type;
  const logical_kind kind = values::logical_type_of(type).kind;
  if (kind == logical_kind::decimal) return schema::decimal(variable_decimal_scale);
  if (!has_time_types) return type;
  if (kind == logical_kind::date) return schema::date();
  if (kind == logical_kind::time) return schema::time().parameter(microseconds_parameter, "true");
  const bool is_zoned = kind == logical_kind::instant;
  if (!is_zoned && kind != logical_kind::local_timestamp) return type;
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
  const values::logical_type logical = values::logical_type_of(type);
  if (logical.kind == logical_kind::decimal && into.type != column_type::text) {
    const result<value> number = values::read_decimal(one);
    return number ? number : refuse_value(into, "a decimal without a valid scale and value");
  }
  if (into.bits > 0 && debezium_name(type) == "data.Bits") {
    // Debezium puts the lowest byte first.
    std::string bytes(as_text(one.bytes()));
    std::ranges::reverse(bytes);
    return value::bytes(as_bytes(bytes));
  }
  const bool is_micro_duration = logical.kind == logical_kind::duration && logical.fraction_digits == 6;
  // MySQL's TIME is a duration too.
  const bool is_micro_time = logical.kind == logical_kind::time && logical.fraction_digits == 6;
  if ((is_micro_duration || is_micro_time) && into.declared == "interval")
    return value(std::to_string(one.integer()) + " microseconds");
  const bool is_time =
      is_micro_duration || (logical.kind >= logical_kind::date && logical.kind <= logical_kind::instant);
  if (!is_time) return one;
  if (into.type == column_type::text && type.type() != schema_type::string) {
    return refuse_value(into, "a date or time that comes as a number; change the column's type");
  }
  return into.type >= column_type::date ? time_for_column(one, logical, into, may_round) : one;
}

}  // namespace moldau::connectors::sql
