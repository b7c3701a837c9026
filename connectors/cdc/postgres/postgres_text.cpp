#include "cdc/postgres/postgres_text.hpp"

#include <bit>

#include "cdc/core/byte_reader.hpp"
#include "common/sql/times.hpp"
#include "core/values/hex.hpp"
#include "core/values/json.hpp"

namespace moldau::connectors::cdc {

namespace {

/// The number with its lowest byte first, and without leading zeros.
value bits_from_text(std::string_view text) {
  text.remove_prefix(std::min(text.find('1'), text.size()));
  std::vector<std::byte> out((text.size() + 7) / 8);
  for (std::size_t place = 0; place < text.size(); ++place) {
    if (text[text.size() - 1 - place] == '1') out[place / 8] |= static_cast<std::byte>(1U << (place % 8));
  }
  return value::bytes(out);
}

/// "-$1,234.56" or "(1.234,56 €)" becomes "-1234.56".
std::string plain_money(std::string_view text, std::size_t scale) {
  std::string out;
  for (const char one : text) {
    if (one >= '0' && one <= '9') out += one;
  }
  if (out.size() <= scale) out.insert(0, scale + 1 - out.size(), '0');
  if (scale > 0) out.insert(out.size() - scale, ".");
  return text.find_first_of("-(") == std::string_view::npos ? out : "-" + out;
}

/// From "P1Y2M3DT4H5M6.5S", where each part may be missing or negative.
result<value> interval_from_text(std::string_view text, bool as_text) {
  constexpr std::string_view units = "YMDHMS";
  // A month is 30.4375 days.
  constexpr std::int64_t unit_us[] = {31'557'600'000'000, 2'629'800'000'000, 86'400'000'000,
                                      3'600'000'000,      60'000'000,        1'000'000};
  std::string_view parts[] = {"0", "0", "0", "0", "0", "0"};
  if (text.ends_with("infinity"))
    return as_text ? result<value>(value(text)) : unconvertible(text, "set interval.handling.mode=string");
  if (!text.starts_with('P')) return unconvertible(text);
  std::size_t next_unit = 0;
  for (std::string_view rest = text.substr(1); !rest.empty();) {
    const std::size_t size = rest.find_first_not_of("-.0123456789");
    if (size == std::string_view::npos) return unconvertible(text);
    if (rest[size] == 'T') {
      next_unit = 3;
    } else {
      next_unit = units.find(rest[size], next_unit);
      if (next_unit == std::string_view::npos) return unconvertible(text);
      parts[next_unit++] = rest.substr(0, size);
    }
    rest.remove_prefix(size + 1);
  }
  std::string shown = "P";
  std::int64_t total_us = 0;
  for (std::size_t i = 0; i < units.size(); ++i) {
    shown += (i == 3 ? "T" : "") + std::string(parts[i]) + units[i];
    if (as_text) continue;
    std::string_view fraction = parts[i];
    const auto whole = parse<std::int64_t>(take_until(fraction, '.'));
    const auto fraction_us = parse<std::int64_t>((std::string(fraction) + "000000").substr(0, 6));
    std::int64_t us = 0;
    if (!whole || !fraction_us || __builtin_mul_overflow(*whole, unit_us[i], &us) ||
        __builtin_add_overflow(us, parts[i].starts_with('-') ? -*fraction_us : *fraction_us, &us) ||
        __builtin_add_overflow(total_us, us, &total_us)) {
      return unconvertible(text, "set interval.handling.mode=string");
    }
  }
  return as_text ? value(shown) : value(total_us);
}

/// Takes `"a \" b"` from the front.
std::optional<std::string> take_quoted(std::string_view& text) {
  if (!text.starts_with('"')) return std::nullopt;
  std::string out;
  for (std::size_t i = 1; i < text.size(); ++i) {
    if (text[i] == '"') {
      text.remove_prefix(i + 1);
      return out;
    }
    if (text[i] == '\\' && ++i == text.size()) break;
    out += text[i];
  }
  return std::nullopt;
}

bool take_prefix(std::string_view& text, std::string_view prefix) {
  if (!text.starts_with(prefix)) return false;
  text.remove_prefix(prefix.size());
  return true;
}

/// From `"a"=>"1", "b"=>NULL`.
result<value> hstore_from_text(std::string_view text, bool as_map) {
  std::vector<value::entry> entries;
  for (std::string_view rest = text; !rest.empty(); take_prefix(rest, ", ")) {
    const auto key = take_quoted(rest);
    if (!key || !take_prefix(rest, "=>")) return unconvertible(text);
    const auto held = take_quoted(rest);
    if (!held && !take_prefix(rest, "NULL")) return unconvertible(text);
    entries.emplace_back(*key, held ? value(*held) : value());
  }
  if (as_map) return value::map(entries);
  std::string json;
  if (!values::append_json(json, value::map(entries))) return bad_data("holds text that isn't UTF-8");
  return value(json);
}

result<value> point_from_text(std::string_view text, const field_converter& converter) {
  if (text.size() < 2) return unconvertible(text);
  std::string_view rest = text.substr(1, text.size() - 2);
  std::string wkb("\x01\x01\0\0\0", 5);
  for (int axis = 0; axis < 2; ++axis) {
    const auto coordinate = parse<double>(take_until(rest, ','));
    if (!coordinate) return unconvertible(text);
    for (unsigned shift = 0; shift < 64; shift += 8) {
      wkb += static_cast<char>(std::bit_cast<std::uint64_t>(*coordinate) >> shift);
    }
  }
  return converter.from_wkb(wkb, {});
}

/// PostGIS prints extended WKB in hexadecimal. A flag in its type says whether a reference system's id follows.
result<value> geometry_from_text(std::string_view text, const field_converter& converter) {
  const auto wkb = values::from_hex(text);
  if (!wkb) return unconvertible(text);
  byte_reader in(*wkb);
  const bool is_little_endian = in.byte() == 1;
  const auto word = [&] { return is_little_endian ? in.little_endian(4) : in.big_endian(4); };
  const bool has_srid = (word() & 0x2000'0000U) != 0;
  return converter.from_wkb(*wkb, has_srid ? value(static_cast<std::int32_t>(word())) : value());
}

result<value> scalar_from_text(std::string_view text, const field_converter& converter, const text_form& form) {
  const field_kind kind = converter.type().kind;
  switch (kind) {
    case field_kind::omitted:
      return value();
    case field_kind::text:
      return value(text);
    case field_kind::boolean:
      return value(text == "t" || text == "1" || text == "true");
    case field_kind::bytes: {
      if (form.is_opaque) return converter.from_bytes(text);
      const auto bytes = text.starts_with("\\x") ? values::from_hex(text.substr(2)) : std::nullopt;
      if (!bytes) return unconvertible(text);
      return converter.from_bytes(*bytes);
    }
    case field_kind::bits:
      return bits_from_text(text);
    case field_kind::date:
    case field_kind::timestamp:
    case field_kind::zoned_timestamp:
    case field_kind::time:
    case field_kind::zoned_time: {
      const bool is_time = kind == field_kind::time || kind == field_kind::zoned_time;
      const auto number = is_time ? sql::parse_time_us(text) : sql::parse_postgres_time(text, kind == field_kind::date);
      if (!number) return unconvertible(text);
      return converter.from_time(*number);
    }
    case field_kind::interval:
      return interval_from_text(text, converter.modes().has_text_intervals);
    case field_kind::hstore:
      return hstore_from_text(text, converter.modes().has_hstore_maps);
    case field_kind::point:
      return point_from_text(text, converter);
    case field_kind::geometry:
      return geometry_from_text(text, converter);
    default:
      if (!form.money_scale) return converter.from_number(text);
      return converter.from_number(plain_money(text, static_cast<std::size_t>(*form.money_scale)));
  }
}

result<value> array_from_text(std::string_view text, const field_converter& converter, const text_form& form) {
  // Bounds such as "[0:2]=" precede an array that doesn't count from 1.
  std::string_view rest = text.starts_with('[') ? text.substr(text.find('=') + 1) : text;
  if (!take_prefix(rest, "{")) return unconvertible(text);
  if (rest.starts_with('{')) return unconvertible(text, "arrays can have only one dimension");
  const char ends[] = {form.delimiter, '}', '\0'};
  std::vector<value> items;
  while (rest != "}") {
    if (!items.empty() && !take_prefix(rest, {ends, 1})) return unconvertible(text);
    const std::optional<std::string> quoted = take_quoted(rest);
    const std::string_view plain = quoted ? "" : rest.substr(0, rest.find_first_of(ends));
    if (!quoted && plain.empty()) return unconvertible(text);
    rest.remove_prefix(plain.size());
    items.emplace_back();
    if (plain == "NULL") continue;
    MOLDAU_TRY_ASSIGN(items.back(), scalar_from_text(quoted ? std::string_view(*quoted) : plain, converter, form));
  }
  return value::array(items);
}

/// The text of `'it''s'::text`, `1.5` or `(1)::bigint`; nothing for other expressions.
std::optional<std::string> default_literal(std::string_view expression) {
  std::string out;
  std::size_t end = 0;
  if (expression.starts_with('\'')) {
    for (end = 1; end < expression.size() && (expression[end] != '\'' || expression.substr(end, 2) == "''"); ++end) {
      out += expression[end];
      if (expression[end] == '\'') ++end;
    }
    ++end;
  } else {
    end = expression.find("::");
    out = expression.substr(0, end);
    if (out.size() > 2 && out.starts_with('(') && out.ends_with(')')) out = out.substr(1, out.size() - 2);
    const bool is_number = out.find_first_not_of("-.0123456789") == std::string::npos;
    if (!is_number && out != "true" && out != "false") return std::nullopt;
  }
  if (end < expression.size() && !expression.substr(end).starts_with("::")) return std::nullopt;
  return out;
}

}  // namespace

result<value> from_postgres_text(std::string_view text, const field_converter& converter, const text_form& form) {
  return converter.type().is_array ? array_from_text(text, converter, form) : scalar_from_text(text, converter, form);
}

value postgres_default(std::string_view expression, const field_converter& converter, const text_form& form) {
  const field_type& type = converter.type();
  const bool has_defaults = type.kind != field_kind::omitted && type.kind != field_kind::variable_decimal &&
                            type.kind != field_kind::bytes && type.kind < field_kind::point && !form.money_scale;
  if (expression.empty() || type.is_array || !has_defaults) return {};
  if (auto literal = default_literal(expression)) {
    if (type.kind == field_kind::decimal && converter.modes().decimals == decimal_mode::string && type.scale > 0) {
      if (!literal->contains('.')) *literal += '.';
      literal->resize(std::max(literal->size(), literal->find('.') + 1 + static_cast<std::size_t>(type.scale)), '0');
    }
    return from_postgres_text(*literal, converter, form).value_or(value());
  }
  // Debezium gives a zero to columns whose default is a function.
  const std::size_t name_size = expression.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_.");
  const bool is_call = name_size > 0 && name_size < expression.size() && expression[name_size] == '(';
  if (!is_call && !expression.starts_with("CURRENT_") && !expression.starts_with("LOCALTIME")) return {};
  if (type.logical_name == "data.Uuid") return "00000000-0000-0000-0000-000000000000";
  if (type.logical_name == "data.Json") return "{}";
  return type.kind == field_kind::zoned_timestamp ? converter.from_time(0).value() : converter.zero();
}

value required_column_default(std::string_view expression, const field_converter& converter, const text_form& form) {
  const field_type& type = converter.type();
  const std::optional<std::string> literal = expression.empty() ? std::nullopt : default_literal(expression);
  if (type.kind == field_kind::omitted) return {};
  if (type.is_array) return literal == "{}" || expression.starts_with("ARRAY[]::") ? converter.zero() : value();
  const bool is_plain_number =
      type.kind == field_kind::variable_decimal && converter.modes().decimals != decimal_mode::precise;
  if (!literal || (type.kind != field_kind::bytes && !is_plain_number)) return {};
  return from_postgres_text(*literal, converter, form).value_or(value());
}

void split_copy_line(std::span<char> line, std::vector<tuple_cell>& into) {
  into.clear();
  if (!line.empty() && line.back() == '\n') line = line.first(line.size() - 1);
  for (std::size_t at = 0; at <= line.size(); ++at) {
    const std::size_t start = at;
    std::size_t end = at;
    bool is_null = false;
    for (; at < line.size() && line[at] != '\t'; ++at) {
      char one = line[at];
      if (one == '\\' && at + 1 < line.size()) {
        one = line[++at];
        is_null = is_null || one == 'N';
        const std::size_t letter = std::string_view("bfnrtv").find(one);
        if (letter != std::string_view::npos) one = "\b\f\n\r\t\v"[letter];
      }
      line[end++] = one;
    }
    into.push_back({is_null ? tuple_cell::state::null : tuple_cell::state::text, {line.data() + start, end - start}});
  }
}

}  // namespace moldau::connectors::cdc
