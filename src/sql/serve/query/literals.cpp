#include "sql/serve/query/literals.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <charconv>
#include <vector>

#include "core/values/hex.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/utf8.hpp"
#include "sql/query/numbers.hpp"
#include "sql/serve/query/tokens.hpp"

namespace moldau::serve {
namespace {

result<std::string> make_decimal_literal(std::string_view text) {
  const auto number = text.size() <= 100 ? connect::parse_decimal(text) : fail(errc::invalid_argument);
  const int scale = number ? std::max(number->scale(), 0) : 0;
  const auto unscaled = number && scale < sql::decimal_precision_max && number->scale() > -sql::decimal_precision_max
                            ? sql::to_unscaled(sql::number_text(*number), sql::decimal_precision_max, scale)
                            : std::nullopt;
  if (!unscaled) return fail(errc::invalid_argument, "a numeric parameter must be a number of at most 38 digits");
  std::string plain;
  append_decimal(plain, *unscaled, scale);
  const auto digits = std::ranges::count_if(plain, [](char letter) { return letter >= '0'; });
  return fmt::format("CAST('{}' AS DECIMAL({},{}))", plain, digits, scale);
}

}  // namespace

result<std::string> make_text_literal(std::string_view text) {
  if (!connect::is_utf8(text) || text.contains('\0'))
    return fail(errc::invalid_argument, "a parameter must be text in UTF-8, without a zero byte");
  if (has_unicode_space(text)) return fmt::format("decode(from_hex('{}'))", values::to_hex(text));
  // Without the parentheses, it could continue a string before it, or take a prefix such as E.
  return "(" + sql::quote_text(text) + ")";
}

std::string_view find_untyped_number(std::string_view literal) {
  if (literal.size() < 5 || !literal.starts_with("('") || !literal.ends_with("')")) return {};
  const std::string_view text = literal.substr(2, literal.size() - 4);
  if (text.find_first_not_of("0123456789+-.eE") != std::string_view::npos) return {};
  double unused = 0;
  const auto [end, code] = std::from_chars(text.data() + (text[0] == '+' ? 1 : 0), text.data() + text.size(), unused);
  return code == std::errc() && end == text.data() + text.size() ? text : std::string_view();
}

result<std::string> make_literal(result_kind kind, std::string_view text) {
  if (kind == result_kind::decimal) return make_decimal_literal(text);
  if (kind == result_kind::bytes) {
    if (!text.starts_with("\\x") && !text.contains('\\')) return fmt::format("from_hex('{}')", values::to_hex(text));
    const auto bytes = text.starts_with("\\x") ? values::from_hex(text.substr(2)) : std::nullopt;
    if (!bytes) return fail(errc::invalid_argument, "write bytes as \\x and pairs of hexadecimal digits");
    return fmt::format("from_hex('{}')", values::to_hex(*bytes));
  }
  const bool needs_time = kind >= result_kind::date && kind <= result_kind::instant && is_zoned_date(text);
  MOLDAU_TRY_ASSIGN(std::string quoted,
                    make_text_literal(std::string(text).insert(needs_time ? 11 : 0, needs_time ? "00:00:00" : "")));
  if (kind == result_kind::text || kind >= result_kind::list) return quoted;
  // DuckDB would round it.
  if (kind >= result_kind::int16 && kind <= result_kind::int64 && text.find_first_of(".eE") != std::string_view::npos)
    return fail(errc::invalid_argument, fmt::format("{} is no whole number", sql::quote_text(text)));
  return fmt::format("CAST({} AS {})", quoted, type_name({.kind = kind}));
}

std::string make_null_literal(const result_field& type) {
  if (type.kind == result_kind::decimal) return "CAST(NULL AS DECIMAL(18,2))";
  return fmt::format("CAST(NULL AS {})", type_name(type));
}

std::string make_list_literal(std::span<const std::string> items) {
  return fmt::format("([{}])", fmt::join(items, ", "));
}

result<std::string> make_json_literal(const connect::value& from) {
  switch (from.kind()) {
    case connect::value_kind::null:
      return "(NULL)";
    case connect::value_kind::boolean:
      return from.boolean() ? "(true)" : "(false)";
    case connect::value_kind::string:
      return make_text_literal(from.text());
    case connect::value_kind::int64:
      return make_literal(result_kind::int64, std::to_string(from.integer()));
    case connect::value_kind::map:
      return make_literal(result_kind::json, values::to_json(from));
    case connect::value_kind::array: {
      std::vector<std::string> items;
      for (const connect::value& item : from.items()) {
        MOLDAU_TRY_ASSIGN(items.emplace_back(), make_json_literal(item));
      }
      return make_list_literal(items);
    }
    default: {
      const std::string text = values::to_json(from);
      auto exact = make_decimal_literal(text);
      return exact ? exact : make_literal(result_kind::float64, text);
    }
  }
}

}  // namespace moldau::serve
