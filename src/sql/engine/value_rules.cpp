#include "sql/engine/value_rules.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <vector>

#include "sql/query/enum_labels.hpp"

namespace moldau::sql::duck {
namespace {

/// Longer fractions are printed doubles rather than prices.
constexpr int exact_scale_max = 9;
constexpr int whole_digits_max = 20;

}  // namespace

bool is_extracted(const traced_value& value) {
  return value.is(type_kind::text) && value.type->field == extracted_field;
}

bool has_amounts(const traced_value& value) {
  return value.has(text_content::point_amounts) || value.has(text_content::comma_amounts);
}

bool is_mixed(const traced_value& value) {
  return value.is(type_kind::json) && value.type->content != text_content::words && !value.is_record_value;
}

bool ranks_as_number(const traced_value& value) {
  return value.is(type_kind::text) && value.type->number_scale && value.type->content != text_content::words;
}

bool has_local_dates(const traced_value& value) {
  return value.has(text_content::month_first_dates) || value.has(text_content::day_first_dates);
}

bool has_doubles(const traced_value& value) {
  return value.is_double || value.is(type_kind::float64);
}

std::string_view find_enum_type(const traced_value& value) {
  return value.type ? enum_type_of(*value.type) : "";
}

tree enum_key(syntax_trees& syntax, const tree& text, std::string_view type) {
  std::vector<std::string> labels = read_enum_labels(type);
  for (std::string& label : labels) label = quote_text(label);
  return syntax.make(
      fmt::format(R"(CASE WHEN $1 IS NOT NULL THEN coalesce(
      lpad(({})::VARCHAR, 6, '0'), error('"' || left($1, 100) || '"{}')) END)",
                  make_marker(cast_marker, fmt::format("list_position(['', {}], $1)", fmt::join(labels, ", "))),
                  unknown_label_text),
      {text});
}

tree restore_tie(syntax_trees& syntax, const tree& number, const tree& digits) {
  return syntax.make("$1 * CASE WHEN abs($1) < pow(10, 14 - $2) THEN 1 + pow(2, -50) ELSE 1 END", {number, digits});
}

tree normalize_json(syntax_trees& syntax, const tree& json) {
  const std::string text =
      fmt::format(R"(regexp_replace(({})::VARCHAR, '{}', '\1\2\3'))", make_marker(cast_marker, "$1"),
                  R"re(^"?(?:(true|false)|(-?(?:0|[1-9]\d*))(?:\.0+|(\.\d*[1-9])0*)?)"?$)re");
  return syntax.make(fmt::format("({})::JSON", make_marker(cast_marker, text)), {json});
}

tree normalize_number_text(syntax_trees& syntax, const tree& text) {
  return syntax.make(R"(regexp_replace($1, '^(-?(?:0|[1-9]\d*))(?:\.0+|(\.\d*[1-9])0+)$', '\1\2'))", {text});
}

tree amount_key(syntax_trees& syntax, const tree& text, const traced_value& like) {
  const auto read = [](char separator, char point) {
    return fmt::format(R"(WHEN regexp_full_match(translate($1, '$€£% ', ''), '-?\d+([{0}]\d\d\d)*([{1}]\d+)?')
        THEN translate($1, '{1}{0}$€£% ', '.'))",
                       separator, point);
  };
  const bool has_comma = like.has(text_content::comma_amounts);
  return syntax.make(
      fmt::format("moldau_scalar_key(CASE {} {} ELSE nullif($1, '') END)", has_comma ? read('.', ',') : read(',', '.'),
                  has_comma ? read(',', '.') : read('.', ',')),
      {text});
}

tree to_iso_text(syntax_trees& syntax, const tree& text, const traced_value& like) {
  if (!has_local_dates(like)) return text;
  const auto list_formats = [](std::initializer_list<std::string> dates) {
    std::vector<std::string> formats;
    for (const char* const time : {"", " %H:%M", " %H:%M:%S", " %H:%M:%S.%f", " %I:%M %p", " %I:%M:%S %p"}) {
      for (const std::string& date : dates) formats.push_back(quote_text(date + time));
    }
    return fmt::format("[{}]", fmt::join(formats, ", "));
  };
  const std::string order = like.has(text_content::day_first_dates) ? "%d/%m" : "%m/%d";
  // `%Y` would also take two digits.
  return syntax.make(fmt::format(R"(coalesce(strftime(CASE WHEN regexp_matches($1, '^\d\d\d\d/')
      THEN try_strptime($1, {})
      ELSE try_strptime(regexp_replace($1, '^(\d\d?)[-./](\d\d?)[-./](\d+),?', '\1/\2/\3'), {}) END,
      '%Y-%m-%d %H:%M:%S.%f'), $1))",
                                 list_formats({"%Y/%m/%d"}), list_formats({order + "/%y", order + "/%Y"})),
                     {text});
}

tree to_session_time_text(syntax_trees& syntax, const tree& text) {
  return syntax.make(R"(CASE WHEN ends_with($1, 'Z') AND current_setting('TimeZone') = 'UTC' THEN $1
      WHEN regexp_matches($1, ':\d\d([.,]\d+)? ?(Z|UTC|[-+]\d\d)')
      THEN coalesce(moldau_try_time($1)::TIMESTAMP::VARCHAR, $1) ELSE replace($1, ',', '.') END)",
                     {text});
}

tree check_scale(syntax_trees& syntax, const tree& text, int scale) {
  if (scale > exact_scale_max) return syntax.make("nullif($1, '')", {text});
  return syntax.make(fmt::format(R"(CASE WHEN regexp_matches($1, '\.\d{{{},}}[1-9]|\d[eE]-') THEN error(left($1, 100)
      || ' has more digits after the point than the query expected; cast its column, as in price::DOUBLE')
      ELSE nullif($1, '') END)",
                                 scale),
                     {text});
}

std::string number_type_text(int scale) {
  if (scale > exact_scale_max) return "DOUBLE";
  return scale == 0 ? "BIGINT" : fmt::format("DECIMAL({},{})", whole_digits_max + scale, scale);
}

std::string suggest_number_cast(const column& of) {
  const std::string name = quote_name(of.name);
  std::string plain = fmt::format("TRY_CAST({} AS DOUBLE)", name);
  if (!is_numeric(of.content) || of.content == text_content::numbers) return plain;
  const bool has_comma = of.content == text_content::comma_numbers || of.content == text_content::comma_amounts;
  const std::string translated =
      fmt::format("TRY_CAST(translate({}, {}) AS DOUBLE)", name, has_comma ? "',.$€£%', '.'" : "',$€£%', ''");
  // JSON's own numbers have a point.
  return of.kind == type_kind::json ? fmt::format("coalesce({}, {})", plain, translated) : translated;
}

}  // namespace moldau::sql::duck
