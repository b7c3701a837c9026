#include "sql/serve/postgres/types.hpp"

#include <algorithm>
#include <cstdlib>

#include "core/values/calendar.hpp"
#include "core/values/hex.hpp"
#include "sql/serve/postgres/messages.hpp"
#include "sql/serve/query/tokens.hpp"

namespace moldau::serve::postgres {
namespace {

/// It begins in the order of `result_kind`.
constexpr type_entry all_types[] = {
    {16, 1000, "bool", "boolean", result_kind::boolean, 1},
    {21, 1005, "int2", "smallint", result_kind::int16, 2},
    {23, 1007, "int4", "integer", result_kind::int32, 4},
    {20, 1016, "int8", "bigint", result_kind::int64, 8},
    {700, 1021, "float4", "real", result_kind::float32, 4},
    {701, 1022, "float8", "double precision", result_kind::float64, 8},
    {1700, 1231, "numeric", "numeric", result_kind::decimal},
    {25, 1009, "text", "text", result_kind::text},
    {114, 199, "json", "json", result_kind::json},
    {17, 1001, "bytea", "bytea", result_kind::bytes},
    {2950, 2951, "uuid", "uuid", result_kind::uuid, 16},
    {1082, 1182, "date", "date", result_kind::date, 4},
    {1083, 1183, "time", "time without time zone", result_kind::time, 8},
    {1114, 1115, "timestamp", "timestamp without time zone", result_kind::timestamp, 8},
    {1184, 1185, "timestamptz", "timestamp with time zone", result_kind::instant, 8},
    {1186, 1187, "interval", "interval", result_kind::interval, 16},
    {1043, 1015, "varchar", "character varying", result_kind::text},
    {1042, 1014, "bpchar", "character", result_kind::text},
    {18, 1002, "char", "\"char\"", result_kind::text, 1},
    {19, 1003, "name", "name", result_kind::text, 64},
    {26, 1028, "oid", "oid", result_kind::int64, 4},
    {3802, 3807, "jsonb", "jsonb", result_kind::json},
};
static_assert(all_types[std::to_underlying(result_kind::interval)].kind == result_kind::interval);

const type_entry& type_of_scalar(result_kind kind) {
  if (kind >= result_kind::list) kind = kind == result_kind::unknown ? result_kind::text : result_kind::json;
  return all_types[std::to_underlying(kind)];
}

bool is_array(const result_field& type) {
  return type.kind == result_kind::list && type.children[0].kind < result_kind::list;
}

/// Rounded down.
std::int64_t read_microseconds(const result_field& type, std::string_view cell) {
  return values::floor_div(sql::read_fixed_cell<std::int64_t>(cell), type.has_nanoseconds ? 1000 : 1);
}

void append_timestamp(std::string& to, const result_field& type, std::string_view cell,
                      const std::chrono::time_zone* zone) {
  const std::int64_t count = read_microseconds(type, cell);
  std::int64_t seconds = values::floor_div(count, second_us);
  // The rules of time zones end with the calendar of std::chrono.
  const bool has_zone = type.kind == result_kind::instant && zone != nullptr && std::abs(seconds) < 500'000'000'000;
  const std::int64_t shift =
      has_zone ? zone->get_info(std::chrono::sys_seconds(std::chrono::seconds(seconds))).offset.count() : 0;
  seconds += shift;
  const bool is_early = append_date(to, values::floor_div(seconds, 86'400));
  append_clock(to += ' ', static_cast<std::uint64_t>((values::floor_mod(seconds, 86'400) * second_us) +
                                                     values::floor_mod(count, second_us)));
  if (type.kind == result_kind::instant) {
    append_clock(to += shift < 0 ? '-' : '+', static_cast<std::uint64_t>(std::abs(shift) * second_us));
    to.resize(to.size() - (shift % 3600 == 0 ? 6 : shift % 60 == 0 ? 3 : 0));
  }
  if (is_early) to += " BC";
}

void append_text_array(std::string& to, const result_field& item, std::string_view cells,
                       const std::chrono::time_zone* zone) {
  to += '{';
  for (std::string text; !cells.empty(); text.clear()) {
    if (const cell_content cell = sql::take_cell(cells)) {
      append_text(text, item, *cell, zone);
      append_array_item(to, text);
    } else {
      to += "NULL";
    }
    if (!cells.empty()) to += ',';
  }
  to += '}';
}

void append_binary_array(std::string& to, const result_field& item, std::string_view cells) {
  std::int32_t count = 0;
  bool has_null = false;
  for (std::string_view rest = cells; !rest.empty(); ++count) has_null |= !sql::take_cell(rest);
  append_big_endian<std::int32_t>(to, count > 0 ? 1 : 0);
  append_big_endian<std::int32_t>(to, has_null ? 1 : 0);
  append_big_endian(to, type_of_scalar(item.kind).oid);
  if (count == 0) return;
  append_big_endian(to, count);
  append_big_endian<std::int32_t>(to, 1);
  while (!cells.empty()) append_value(to, item, sql::take_cell(cells), true, nullptr);
}

/// Digits in base 10,000, which are aligned at the point.
void append_binary_decimal(std::string& to, __int128_t unscaled, int scale) {
  std::string text;
  append_decimal(text, unscaled, scale);
  std::erase_if(text, [](char letter) { return letter < '0'; });
  const auto fraction = static_cast<std::size_t>(scale);
  const std::size_t whole = text.size() - fraction;
  text.insert(0, (4 - (whole % 4)) % 4, '0').append((4 - (fraction % 4)) % 4, '0');
  auto weight = static_cast<std::int16_t>(((whole + 3) / 4) - 1);
  std::string_view digits = text;
  for (; digits.starts_with("0000"); --weight) digits.remove_prefix(4);
  while (digits.ends_with("0000")) digits.remove_suffix(4);
  append_big_endian(to, static_cast<std::int16_t>(digits.size() / 4));
  append_big_endian<std::int16_t>(to, digits.empty() ? 0 : weight);
  append_big_endian<std::uint16_t>(to, unscaled < 0 ? 0x4000 : 0);
  append_big_endian(to, static_cast<std::int16_t>(scale));
  for (; !digits.empty(); digits.remove_prefix(4)) {
    int group = 0;
    for (const char digit : digits.substr(0, 4)) group = (group * 10) + (digit - '0');
    append_big_endian(to, static_cast<std::int16_t>(group));
  }
}

void append_binary(std::string& to, const result_field& type, std::string_view cell) {
  using enum result_kind;
  switch (type.kind) {
    case boolean:
    case int16:
    case int32:
    case int64:
    case float32:
    case float64:
      to.append(cell.rbegin(), cell.rend());
      return;
    case uuid:
      to.append(cell.rbegin(), cell.rend());
      to[to.size() - cell.size()] ^= '\x80';
      return;
    case decimal:
      return append_binary_decimal(to, read_number(cell), type.scale);
    case bytes:
      to += cell;
      return;
    case date: {
      const int infinity = read_infinity(cell);
      const auto days = std::max<std::int64_t>(static_cast<std::int64_t>(read_number(cell)) - epoch_days, INT32_MIN);
      return append_big_endian(to, infinity > 0   ? INT32_MAX
                                   : infinity < 0 ? INT32_MIN
                                                  : static_cast<std::int32_t>(days));
    }
    case time:
      return append_big_endian(to, read_microseconds(type, cell));
    case timestamp:
    case instant: {
      const int infinity = read_infinity(cell);
      const __int128_t count =
          std::max<__int128_t>(__int128_t{read_microseconds(type, cell)} - (epoch_days * day_us), INT64_MIN);
      return append_big_endian(to, infinity > 0   ? INT64_MAX
                                   : infinity < 0 ? INT64_MIN
                                                  : static_cast<std::int64_t>(count));
    }
    case interval: {
      const auto parts = sql::read_fixed_cell<interval_cell>(cell);
      append_big_endian(to, parts.microseconds);
      append_big_endian(to, parts.days);
      return append_big_endian(to, parts.months);
    }
    default:
      return is_array(type) ? append_binary_array(to, type.children[0], cell) : append_text(to, type, cell, nullptr);
  }
}

}  // namespace

std::span<const type_entry> list_types() {
  return all_types;
}

const type_entry* find_type(std::uint32_t oid) {
  const auto* const found =
      std::ranges::find_if(all_types, [&](const type_entry& one) { return one.oid == oid || one.array_oid == oid; });
  return found == std::end(all_types) ? nullptr : found;
}

column_type to_column_type(const result_field& of) {
  const result_field& scalar = is_array(of) ? of.children[0] : of;
  const type_entry& type = type_of_scalar(scalar.kind);
  const std::int32_t modifier = scalar.precision > 0 ? (scalar.precision << 16) + scalar.scale + 4 : -1;
  return is_array(of) ? column_type{type.array_oid, -1, modifier} : column_type{type.oid, type.size_bytes, modifier};
}

void append_array_item(std::string& to, std::string_view text) {
  if (!text.empty() && text.find_first_of("{},\"\\ \t\n\r\v\f") == std::string_view::npos &&
      !equals_folded(text, "null")) {
    to += text;
    return;
  }
  to += '"';
  for (const char letter : text) to.append(letter == '"' || letter == '\\' ? 1 : 0, '\\').push_back(letter);
  to += '"';
}

void append_text(std::string& to, const result_field& type, std::string_view cell, const std::chrono::time_zone* zone) {
  using enum result_kind;
  switch (type.kind) {
    case boolean:
      return to.push_back(cell.front() != 0 ? 't' : 'f');
    case float32:
    case float64:
      return append_float(to, cell);
    case text:
    case json:
    case unknown:
      to += cell;
      return;
    case bytes:
      return values::append_hex(to += "\\x", cell);
    case uuid:
      return append_uuid(to, cell);
    case time:
      return append_clock(to, static_cast<std::uint64_t>(read_microseconds(type, cell)));
    case date:
    case timestamp:
    case instant:
      if (const int infinity = read_infinity(cell)) {
        to += infinity > 0 ? "infinity" : "-infinity";
      } else if (type.kind != date) {
        append_timestamp(to, type, cell, zone);
      } else if (append_date(to, sql::read_fixed_cell<std::int32_t>(cell))) {
        to += " BC";
      }
      return;
    case interval:
      return append_interval(to, sql::read_fixed_cell<interval_cell>(cell));
    default:
      return is_array(type) ? append_text_array(to, type.children[0], cell, zone) : append_json_cell(to, type, cell);
  }
}

void append_value(std::string& to, const result_field& type, cell_content cell, bool is_binary,
                  const std::chrono::time_zone* zone) {
  if (!cell) return append_big_endian<std::int32_t>(to, -1);
  const length_prefix length(to);
  is_binary ? append_binary(to, type, *cell) : append_text(to, type, *cell, zone);
}

}  // namespace moldau::serve::postgres
