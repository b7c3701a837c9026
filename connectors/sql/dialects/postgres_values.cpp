#include "sql/dialects/postgres_values.hpp"

#include <algorithm>
#include <limits>
#include <map>
#include <utility>

#include "core/values/hex.hpp"
#include "core/values/padded_decimals.hpp"
#include "moldau/connect/decimal.hpp"
#include "sql/dialects/column_fit.hpp"
#include "sql/dialects/postgres_literals.hpp"
#include "sql/dialects/value_text.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// By the name in pg_type; `modifier` is its atttypmod.
column_type type_named(std::string_view name, std::string_view kind, int modifier) {
  static const std::map<std::string_view, column_type> types = {{"bool", column_type::boolean},
                                                                {"int2", column_type::int16},
                                                                {"int4", column_type::int32},
                                                                {"int8", column_type::int64},
                                                                {"oid", column_type::int64},
                                                                {"float4", column_type::float32},
                                                                {"float8", column_type::float64},
                                                                {"money", column_type::float64},
                                                                {"numeric", column_type::numeric},
                                                                {"bytea", column_type::bytes},
                                                                {"bpchar", column_type::text},
                                                                {"varchar", column_type::text},
                                                                {"text", column_type::text},
                                                                {"name", column_type::text},
                                                                {"char", column_type::text},
                                                                {"citext", column_type::text},
                                                                {"json", column_type::text},
                                                                {"jsonb", column_type::text},
                                                                {"uuid", column_type::text},
                                                                {"xml", column_type::text},
                                                                {"date", column_type::date},
                                                                {"time", column_type::time},
                                                                {"timetz", column_type::time},
                                                                {"timestamp", column_type::timestamp},
                                                                {"timestamptz", column_type::timestamp}};
  if (kind == "e") return column_type::text;
  if (name == "bit") {
    // An expression may have no declared width.
    if (modifier < 0) return column_type::bytes;
    if (modifier <= 1) return column_type::boolean;
    return modifier <= 8 ? column_type::int8 : column_type::bytes;
  }
  const auto found = types.find(name);
  return found == types.end() ? column_type::unsupported : found->second;
}

value bytes_from_hex(std::string_view text) {
  std::string out;
  const auto digit = [](char one) { return one <= '9' ? one - '0' : (one | 0x20) - 'a' + 10; };
  for (std::size_t i = 2; i + 1 < text.size(); i += 2) {
    out.push_back(static_cast<char>(digit(text[i]) * 16 + digit(text[i + 1])));
  }
  return value::bytes(as_bytes(out));
}

/// "0101" → as many bytes as it needs, or a number.
value bits_value(std::string_view text, column_type as) {
  std::string out((text.size() + 7) / 8, '\0');
  for (std::size_t i = 0; i < text.size(); ++i) {
    const std::size_t place = text.size() - 1 - i;
    if (text[i] == '1')
      out[out.size() - 1 - place / 8] = static_cast<char>(out[out.size() - 1 - place / 8] | (1 << place % 8));
  }
  if (as == column_type::int8) return static_cast<std::int8_t>(out.empty() ? 0 : out[0]);
  return value::bytes(as_bytes(out));
}

/// "-$1,200.50" becomes "-1200.50".
std::string plain_amount(std::string_view money) {
  std::string out(money);
  std::erase_if(out, [](char one) { return one == '$' || one == ','; });
  return out;
}

/// A value from PostgreSQL's text.
result<value> read_scalar(std::string_view text, const column& of, const time_zone& zone) {
  const auto refuse = [&] {
    return fail(row_refused, "Column " + of.name + " (" + of.declared + ") holds '" + std::string(text.substr(0, 100)) +
                                 "', which has no counterpart");
  };
  const auto number = [&](auto kind) -> result<value> {
    const auto parsed = connect::detail::parse<decltype(kind)>(text);
    if (!parsed) return refuse();
    return value(*parsed);
  };
  switch (of.type) {
    case column_type::boolean:
      return value(text == "t" || text == "1");
    case column_type::int8:
      return bits_value(text, of.type);
    case column_type::int16:
      return number(std::int16_t());
    case column_type::int32:
      return number(std::int32_t());
    case column_type::int64:
      return number(std::int64_t());
    case column_type::float32:
      return number(float());
    case column_type::float64:
      if (of.declared == "money") {
        const auto amount = same_float<double>(plain_amount(text));
        if (!amount) return refuse();
        return value(*amount);
      }
      return number(double());
    case column_type::numeric: {
      auto parsed = of.is_java_numeric ? parse_decimal(text, of.scale) : parse_decimal(plain_amount(text), of.scale);
      if (!parsed) return refuse();
      return parsed;
    }
    case column_type::text:
      return value(text);
    case column_type::bytes:
      return of.declared == "bit" ? bits_value(text, of.type) : bytes_from_hex(text);
    case column_type::date: {
      const auto days = parse_postgres_time(text, true);
      if (!days) return refuse();
      return value::date(static_cast<std::int32_t>(*days));
    }
    case column_type::time: {
      const auto us = parse_time_us(text);
      if (!us || *us < 0 || *us > us_per_day) return refuse();
      return value(*us);
    }
    case column_type::timestamp: {
      const auto us = parse_postgres_time(text, false);
      if (!us) return refuse();
      return value(of.has_zone || is_infinite(*us) ? *us : zone.to_utc_us(*us));
    }
    default:
      return value();
  }
}

/// Parses `{1,NULL,"a b"}` from the front of `text`.
result<value> read_array(std::string_view& text, const column& of, const time_zone& zone, std::int32_t depth) {
  const auto malformed = [&] { return fail(row_refused, "Column " + of.name + " holds a malformed array"); };
  if (!text.starts_with('{')) return malformed();
  text.remove_prefix(1);
  std::vector<value> items;
  while (!text.starts_with('}')) {
    if (!items.empty()) {
      if (!text.starts_with(',')) return malformed();
      text.remove_prefix(1);
    }
    if (text.starts_with('{') != (depth < of.dimensions)) {
      return fail(row_refused,
                  "Column " + of.name + " is declared with " + std::to_string(of.dimensions) +
                      " array dimensions and holds another number: read it with a query that casts it to text");
    }
    if (text.starts_with('{')) {
      MOLDAU_TRY_ASSIGN(value inner, read_array(text, of, zone, depth + 1));
      items.push_back(std::move(inner));
      continue;
    }
    const bool is_quoted = text.starts_with('"');
    std::string item;
    std::size_t at = is_quoted ? 1 : 0;
    for (; at < text.size() && (is_quoted ? text[at] != '"' : text[at] != ',' && text[at] != '}'); ++at) {
      if (text[at] == '\\' && at + 1 < text.size()) ++at;
      item.push_back(text[at]);
    }
    if (at >= text.size()) return malformed();
    text.remove_prefix(at + (is_quoted ? 1 : 0));
    if (!is_quoted && item == "NULL") {
      items.emplace_back();
      continue;
    }
    MOLDAU_TRY_ASSIGN(value one, read_scalar(item, of, zone));
    items.push_back(std::move(one));
  }
  text.remove_prefix(1);
  return value::array(items);
}

/// Rewrites ISO 8601's year 0 and those before it as PostgreSQL's "0001-... BC".
std::string with_era(std::string text) {
  const auto dash = text.find('-', 1);
  const std::int64_t year = connect::detail::parse<std::int64_t>(std::string_view(text).substr(0, dash)).value_or(1);
  if (year > 0) return text;
  const std::string digits = std::to_string(1 - year);
  return std::string(4 - std::min<std::size_t>(digits.size(), 4), '0') + digits + text.substr(dash) + " BC";
}

void append_array(std::string& to, const value& of, const time_zone& zone) {
  to += '{';
  for (const value& one : of.items()) {
    if (to.back() != '{') to += ',';
    if (one.is_null()) {
      to += "NULL";
    } else if (one.kind() == value_kind::array) {
      append_array(to, one, zone);
    } else if (one.kind() == value_kind::bytes) {
      to += R"("\\x)";
      values::append_hex(to, as_text(one.bytes()));
      to += '"';
    } else {
      std::string text;
      append_postgres_text(text, one, zone);
      to += '"';
      for (const char letter : text) {
        if (letter == '"' || letter == '\\') to += '\\';
        to += letter;
      }
      to += '"';
    }
  }
  to += '}';
}

/// The reverse of `bits_value`. A text such as "0101" is passed on.
result<value> fit_postgres_bits(const value& one, const column& into) {
  if (one.kind() == value_kind::string) return one;
  MOLDAU_TRY_ASSIGN(const std::string bytes, bit_column_bytes(one, into));
  std::string out;
  for (auto place = static_cast<std::size_t>(into.bits); place-- > 0;) {
    out += (static_cast<unsigned char>(bytes[bytes.size() - 1 - place / 8]) >> place % 8 & 1U) != 0 ? '1' : '0';
  }
  return value(out);
}

result<value> fit_postgres_item(const database& in, const value& one, const column& into, bool may_round) {
  if (one.is_null()) return one;
  if (one.kind() != value_kind::array || into.dimensions == 0) {
    if (into.bits > 0) return fit_postgres_bits(one, into);
    // PostgreSQL would take them for the type's binary form.
    if (into.declared == "varbit" && one.kind() == value_kind::bytes) {
      return refuse_value(into,
                          "bytes, which don't give the number of bits; capture it with varbit.handling.mode=string");
    }
    if (into.type == column_type::time && one.kind() == value_kind::string) {
      if (const auto us = parse_time_us(one.text()); us && !into.has_zone && (*us < 0 || *us > us_per_day)) {
        return refuse_value(into, "the duration " + std::string(one.text()) + "; change the column's type to interval");
      }
    }
    if (into.declared == "interval") return fit_interval(one, into, may_round);
    if (!into.parts.empty() && one.kind() == value_kind::string) return fit_compound(in, one.text(), into, may_round);
    if (one.kind() == value_kind::bytes && into.dimensions > 0 && into.type == column_type::text)
      return value(as_text(one.bytes()));
    return fit_to_column(in, one, into, may_round);
  }
  std::vector<value> items;
  for (const value& item : one.items()) {
    // PostgreSQL would store {{},{}} as {}.
    if (item.kind() == value_kind::array && item.items().empty()) return refuse_value(into, "an empty inner array");
    MOLDAU_TRY_ASSIGN(value fitted, fit_postgres_item(in, item, into, may_round));
    items.push_back(std::move(fitted));
  }
  return value::array(items);
}

}  // namespace

column postgres_column(std::string_view name, std::string_view type, std::string_view kind, int modifier) {
  column out{.name = std::string(name), .type = type_named(type, kind, modifier), .declared = std::string(type)};
  out.has_zone = type == "timestamptz" || type == "timetz";
  if (out.type == column_type::timestamp || out.type == column_type::time) out.scale = modifier < 0 ? 6 : modifier;
  if (type == "bit") out.bits = std::max(modifier, 1);
  if (type == "varchar" && modifier > 4) out.precision = modifier - 4;
  // CHAR(1) takes a boolean as a digit.
  if (type == "bpchar" && modifier == 5) out.precision = 1;
  // PostgreSQL cuts these types without an error.
  if (type == "name") out.precision = 63;
  if (type == "char") out.precision = 1;
  // The modifier's upper half has a bit for each of the interval's fields.
  out.has_unit = type == "interval" && modifier >= 0 && modifier >> 16 != 0x7fff;
  if (type == "money") {
    out.precision = 19;
    out.scale = 2;
  }
  if (out.type != column_type::numeric) return out;
  out.is_java_numeric = true;
  out.scale = values::padded_decimal_scale;
  if (modifier >= 4) {
    // Eleven bits with a sign.
    out.precision = ((modifier - 4) >> 16) & 0xffff;
    out.scale = (((modifier - 4) & 0x7ff) ^ 0x400) - 0x400;
  }
  return out;
}

void set_exact_postgres_type(column& to) {
  if (to.declared == "money") {
    to.type = column_type::numeric;
  } else if (to.declared == "timetz") {
    to.type = column_type::unsupported;
  } else if (to.declared == "bit" && to.type != column_type::boolean) {
    to.type = column_type::unsupported;
    to.declared = "varbit";
  }
}

result<value> read_postgres(std::string_view text, const column& of, const time_zone& zone) {
  if (of.type == column_type::unsupported) return value(text);
  if (of.dimensions == 0) return read_scalar(text, of, zone);
  // Bounds such as "[0:2]=" precede an array that doesn't count from 1.
  if (text.starts_with('[')) text.remove_prefix(text.find('=') + 1);
  return read_array(text, of, zone, 1);
}

std::string postgres_timestamp_text(std::int64_t us, int digits, const time_zone& zone) {
  if (is_infinite(us)) return us > 0 ? "infinity" : "-infinity";
  // With its offset it is right for columns with and without a zone.
  return with_era(timestamp_text(zone.to_local_us(us), digits) + zone.offset_text(us));
}

void append_postgres_text(std::string& to, const value& one, const time_zone& zone) {
  const auto us = microseconds_from_ms(one.integer());
  if (one.kind() == value_kind::array) {
    append_array(to, one, zone);
  } else if (one.kind() == value_kind::timestamp && us) {
    to += postgres_timestamp_text(*us, 3, zone);
  } else if (one.kind() != value_kind::date) {
    append_value_text(to, one, zone);
  } else if (one.integer() == std::numeric_limits<std::int32_t>::max() ||
             one.integer() == std::numeric_limits<std::int32_t>::min()) {
    to += one.integer() > 0 ? "infinity" : "-infinity";
  } else {
    to += with_era(date_text(one.integer()));
  }
}

result<value> fit_postgres(const database& in, const value& one, const column& into, bool may_round) {
  if (into.dimensions > 0 && one.kind() != value_kind::array) {
    if (one.is_null()) return one;
    if (one.kind() != value_kind::string) return refuse_value(into, "a value that is no array");
    // A text is an array literal. Items that the server could misread or round get the same checks as single ones.
    const bool may_round_items = into.type != column_type::text && into.precision > 0;
    if (into.type < column_type::date && into.parts.empty() && into.declared != "interval" && !may_round_items)
      return one;
    column texts = into;
    texts.type = column_type::text;
    const std::string_view literal = connect::detail::trim(one.text());
    texts.dimensions = static_cast<std::int32_t>(std::min<std::size_t>(literal.find_first_not_of('{'), 6));
    if (texts.dimensions == 0) return refuse_value(into, "a text that doesn't begin with a brace");
    MOLDAU_TRY_ASSIGN(const value items, read_postgres(literal, texts, in.zone()));
    return fit_postgres_item(in, items, into, may_round);
  }
  return fit_postgres_item(in, one, into, may_round);
}

}  // namespace moldau::connectors::sql
