#include "sql/serve/cell_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <iterator>

#include "core/base/assert.hpp"
#include "core/values/base64.hpp"
#include "core/values/calendar.hpp"
#include "core/values/json.hpp"

namespace moldau::serve {
namespace {

using sql::read_fixed_cell;

void append_padded(std::string& to, std::uint64_t number, std::size_t width) {
  std::array<char, 20> digits;
  const char* const end = std::to_chars(digits.data(), digits.data() + digits.size(), number).ptr;
  const auto size = static_cast<std::size_t>(end - digits.data());
  if (size < width) to.append(width - size, '0');
  to.append(digits.data(), size);
}

template <typename Float>
void append_shortest(std::string& to, Float number, double exponent_from) {
  if (!std::isfinite(number)) {
    to += std::isnan(number) ? "NaN" : number > 0 ? "Infinity" : "-Infinity";
    return;
  }
  const Float size = std::abs(number);
  const bool is_plain = size == 0 || (size >= static_cast<Float>(1e-4) && size < exponent_from);
  std::array<char, 40> text;
  to.append(text.data(), std::to_chars(text.data(), text.data() + text.size(), number,
                                       is_plain ? std::chars_format::fixed : std::chars_format::scientific)
                             .ptr);
}

void append_iso_time(std::string& to, const result_field& type, std::string_view cell) {
  if (const int infinity = read_infinity(cell)) {
    to += infinity > 0 ? "infinity" : "-infinity";
    return;
  }
  const auto count = static_cast<std::int64_t>(read_number(cell));
  const std::int64_t per_day = type.kind == result_kind::date ? 1 : day_us * (type.has_nanoseconds ? 1000 : 1);
  const bool is_early = append_date(to, values::floor_div(count, per_day));
  if (type.kind != result_kind::date)
    append_clock(to += 'T', static_cast<std::uint64_t>(values::floor_mod(count, per_day)), type.has_nanoseconds);
  if (type.kind == result_kind::instant) to += 'Z';
  if (is_early) to += " BC";
}

void append_quoted_cell(std::string& to, const result_field& type, std::string_view cell) {
  to += '"';
  if (type.kind == result_kind::bytes) {
    values::append_base64(to, as_bytes(cell));
  } else if (type.kind == result_kind::uuid) {
    append_uuid(to, cell);
  } else if (type.kind == result_kind::time) {
    append_clock(to, read_fixed_cell<std::uint64_t>(cell), type.has_nanoseconds);
  } else if (type.kind == result_kind::interval) {
    append_interval(to, read_fixed_cell<interval_cell>(cell));
  } else {
    append_iso_time(to, type, cell);
  }
  to += '"';
}

/// As in a view's records, only a map with text as keys is an object.
void append_json_items(std::string& to, const result_field& type, std::string_view items) {
  const bool is_object = type.kind == result_kind::map && type.children[0].kind == result_kind::text;
  to += is_object ? '{' : '[';
  while (!items.empty()) {
    cell_content item = sql::take_cell(items);
    if (type.kind == result_kind::list) {
      append_json_cell(to, type.children[0], item);
    } else {
      append_json_cell(to += is_object ? "" : R"({"key":)", type.children[0], sql::take_cell(item.value()));
      append_json_cell(to += is_object ? ":" : R"(,"value":)", type.children[1], sql::take_cell(*item));
      if (!is_object) to += '}';
    }
    if (!items.empty()) to += ',';
  }
  to += is_object ? '}' : ']';
}

}  // namespace

result_field to_field(const sql::column& from) {
  static constexpr std::pair<std::string_view, result_kind> kinds[] = {
      {"BOOLEAN", result_kind::boolean},     {"BIGINT", result_kind::int64},      {"FLOAT", result_kind::float32},
      {"DOUBLE", result_kind::float64},      {"VARCHAR", result_kind::text},      {"JSON", result_kind::json},
      {"DATE", result_kind::date},           {"TIME", result_kind::time},         {"TIMESTAMP", result_kind::timestamp},
      {"TIMESTAMPTZ", result_kind::instant}, {"INTERVAL", result_kind::interval}, {"UUID", result_kind::uuid},
      {"INTEGER", result_kind::int32},       {"SMALLINT", result_kind::int16},    {"HUGEINT", result_kind::decimal}};
  result_field out{.name = from.name};
  for (const sql::column& child : from.children) out.children.push_back(to_field(child));
  switch (from.kind) {
    case sql::type_kind::bytes:
      out.kind = result_kind::bytes;
      return out;
    case sql::type_kind::decimal:
      return {.name = from.name, .kind = result_kind::decimal, .precision = from.precision, .scale = from.scale};
    case sql::type_kind::list:
      out.kind = result_kind::list;
      return out;
    case sql::type_kind::map:
      out.kind = result_kind::map;
      return out;
    case sql::type_kind::structure:
      out.kind = result_kind::structure;
      return out;
    default:
      break;
  }
  // The engine knows a column's type by this text, so a lookup and a query agree.
  std::string name = sql::type_text(from);
  out.has_nanoseconds = name.ends_with("_NS");
  if (out.has_nanoseconds) name.resize(name.size() - 3);
  const auto* const found = std::ranges::find(kinds, name, [](const auto& one) { return one.first; });
  MOLDAU_ASSERT(found != std::end(kinds));
  out.kind = found->second;
  return out;
}

std::string type_name(const result_field& of) {
  static constexpr std::array names = {"BOOLEAN", "SMALLINT",  "INTEGER",     "BIGINT",  "FLOAT", "DOUBLE",
                                       "HUGEINT", "VARCHAR",   "JSON",        "BLOB",    "UUID",  "DATE",
                                       "TIME",    "TIMESTAMP", "TIMESTAMPTZ", "INTERVAL"};
  static_assert(names.size() == static_cast<std::size_t>(result_kind::list));
  if (of.precision > 0) return fmt::format("DECIMAL({},{})", of.precision, of.scale);
  if (of.kind == result_kind::list) return type_name(of.children[0]) + "[]";
  if (of.kind == result_kind::map)
    return fmt::format("MAP({}, {})", type_name(of.children[0]), type_name(of.children[1]));
  if (of.kind == result_kind::unknown) return "VARCHAR";
  if (of.kind != result_kind::structure)
    return std::string(names.at(static_cast<std::size_t>(of.kind))) + (of.has_nanoseconds ? "_NS" : "");
  std::string out;
  for (const result_field& field : of.children)
    out += fmt::format("{}{} {}", out.empty() ? "STRUCT(" : ", ", sql::quote_name(field.name), type_name(field));
  return out + ")";
}

__int128_t read_number(std::string_view cell) {
  switch (cell.size()) {
    case 1:
      return read_fixed_cell<std::int8_t>(cell);
    case 2:
      return read_fixed_cell<std::int16_t>(cell);
    case 4:
      return read_fixed_cell<std::int32_t>(cell);
    case 8:
      return read_fixed_cell<std::int64_t>(cell);
    default:
      return read_fixed_cell<__int128_t>(cell);
  }
}

int read_infinity(std::string_view cell) {
  const __int128_t largest = cell.size() == 4 ? INT32_MAX : INT64_MAX;
  const __int128_t count = read_number(cell);
  return count >= largest ? 1 : count <= -largest ? -1 : 0;
}

void append_integer(std::string& to, std::int64_t number) {
  std::array<char, 20> text;
  to.append(text.data(), std::to_chars(text.data(), text.data() + text.size(), number).ptr);
}

void append_decimal(std::string& to, __int128_t unscaled, int scale) {
  if (unscaled < 0) to += '-';
  const auto size = unscaled < 0 ? 0 - static_cast<__uint128_t>(unscaled) : static_cast<__uint128_t>(unscaled);
  const auto fraction = static_cast<std::size_t>(scale);
  if (size <= UINT64_MAX) {
    append_padded(to, static_cast<std::uint64_t>(size), fraction + 1);
  } else {
    constexpr std::uint64_t split = 10'000'000'000'000'000'000U;
    append_padded(to, static_cast<std::uint64_t>(size / split), fraction + 1 > 19 ? fraction + 1 - 19 : 0);
    append_padded(to, static_cast<std::uint64_t>(size % split), 19);
  }
  if (fraction > 0) to.insert(to.size() - fraction, 1, '.');
}

void append_float(std::string& to, std::string_view cell) {
  if (cell.size() == sizeof(float)) return append_shortest(to, read_fixed_cell<float>(cell), 1e6);
  append_shortest(to, read_fixed_cell<double>(cell), 1e15);
}

void append_uuid(std::string& to, std::string_view cell) {
  // DuckDB flips the first bit, so that the numbers sort like the text.
  const auto high = read_fixed_cell<std::uint64_t>(cell.substr(8)) ^ (std::uint64_t{1} << 63U);
  const auto low = read_fixed_cell<std::uint64_t>(cell);
  fmt::format_to(std::back_inserter(to), "{:08x}-{:04x}-{:04x}-{:04x}-{:012x}", high >> 32U, (high >> 16U) & 0xffffU,
                 high & 0xffffU, low >> 48U, low & 0xffff'ffff'ffffU);
}

bool append_date(std::string& to, std::int64_t days) {
  const values::civil_date date = values::to_civil(days);
  append_padded(to, static_cast<std::uint64_t>(date.year > 0 ? date.year : 1 - date.year), 4);
  append_padded(to += '-', date.month, 2);
  append_padded(to += '-', date.day, 2);
  return date.year <= 0;
}

void append_clock(std::string& to, std::uint64_t count, bool has_nanoseconds) {
  const std::uint64_t per_second = has_nanoseconds ? 1'000'000'000 : 1'000'000;
  const std::uint64_t seconds = count / per_second;
  append_padded(to, seconds / 3600, 2);
  append_padded(to += ':', seconds / 60 % 60, 2);
  append_padded(to += ':', seconds % 60, 2);
  if (count % per_second == 0) return;
  append_padded(to += '.', count % per_second, has_nanoseconds ? 9 : 6);
  to.resize(to.find_last_not_of('0') + 1);
}

void append_interval(std::string& to, const interval_cell& from) {
  const std::size_t start = to.size();
  bool follows_negative = false;
  const auto begin_part = [&](std::int64_t number) {
    if (to.size() > start) to += ' ';
    if (follows_negative && number > 0) to += '+';
    follows_negative = number < 0;
  };
  for (const auto& [number, unit] :
       {std::pair(from.months / 12, " year"), {from.months % 12, " mon"}, {from.days, " day"}}) {
    if (number == 0) continue;
    begin_part(number);
    append_integer(to, number);
    to.append(unit).append(number == 1 ? "" : "s");
  }
  if (from.microseconds == 0 && to.size() > start) return;
  begin_part(from.microseconds);
  const auto count = static_cast<std::uint64_t>(from.microseconds);
  append_clock(to += from.microseconds < 0 ? "-" : "", from.microseconds < 0 ? 0 - count : count);
}

void append_json_cell(std::string& to, const result_field& type, cell_content cell) {
  using enum result_kind;
  if (!cell) {
    to += "null";
    return;
  }
  const std::size_t start = to.size();
  switch (type.kind) {
    case boolean:
      to += cell->front() != 0 ? "true" : "false";
      return;
    case int16:
    case int32:
    case int64:
      return append_integer(to, static_cast<std::int64_t>(read_number(*cell)));
    case decimal:
      return append_decimal(to, read_number(*cell), type.scale);
    case float32:
    case float64:
      append_float(to, *cell);
      // JSON has no number for NaN and the infinities.
      if (to.back() > '9') to.insert(start, 1, '"').push_back('"');
      return;
    case text:
    case unknown:
      return values::append_json_string(to, *cell);
    case json:
      // A line break in valid JSON is white space.
      to += *cell;
      std::replace_if(
          to.begin() + static_cast<std::ptrdiff_t>(start), to.end(),
          [](char letter) { return letter == '\n' || letter == '\r'; }, ' ');
      return;
    case list:
    case map:
      return append_json_items(to, type, *cell);
    case structure:
      return append_json_row(to, type.children, *cell);
    default:
      return append_quoted_cell(to, type, *cell);
  }
}

void append_json_row(std::string& to, std::span<const result_field> fields, std::string_view cells) {
  to += '{';
  for (const result_field& field : fields) {
    if (&field != fields.data()) to += ',';
    values::append_json_string(to, field.name);
    append_json_cell(to += ':', field, sql::take_cell(cells));
  }
  to += '}';
}

void append_json_columns(std::string& to, std::span<const result_field> fields) {
  to += '[';
  for (const result_field& field : fields) {
    values::append_json_string(to += &field == fields.data() ? R"({"name":)" : R"(,{"name":)", field.name);
    values::append_json_string(to += R"(,"type":)", type_name(field));
    to += '}';
  }
  to += ']';
}

}  // namespace moldau::serve
