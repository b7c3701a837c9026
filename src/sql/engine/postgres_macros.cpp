#include "sql/engine/postgres_macros.hpp"

#include <fmt/format.h>

#include <string>
#include <utility>
#include <vector>

#include "sql/engine/statements.hpp"

namespace moldau::sql::duck {
namespace {

/// `strftime` needs a constant, so the format is translated by nested calls that the binder can evaluate. The
/// character 1 ends each specifier meanwhile, so that its letter doesn't begin another pattern.
std::string write_to_char() {
  static constexpr std::pair<std::string_view, std::string_view> patterns[] = {
      {"%", "%%"},     {"FMMonth", "%B"}, {"FMDay", "%A"}, {"FMHH24", "%-H"}, {"FMHH12", "%-I"}, {"FMDD", "%-d"},
      {"FMMM", "%-m"}, {"HH24", "%H"},    {"HH12", "%I"},  {"YYYY", "%Y"},    {"IYYY", "%G"},    {"DDD", "%j"},
      {"Mon", "%b"},   {"Dy", "%a"},      {"HH", "%I"},    {"YY", "%y"},      {"MM", "%m"},      {"DD", "%d"},
      {"MI", "%M"},    {"SS", "%S"},      {"MS", "%g"},    {"US", "%f"},      {"IW", "%V"},      {"ID", "%u"},
      {"AM", "%p"},    {"PM", "%p"},      {"yyyy", "%Y"},  {"hh24", "%H"},    {"mm", "%m"},      {"dd", "%d"},
      {"mi", "%M"},    {"ss", "%S"},      {"\"T\"", "T"},  {"\"Z\"", "Z"},    {"\"W\"", "W"}};
  std::string format = "format";
  for (const auto& [pattern, specifier] : patterns)
    format = fmt::format("replace({}, '{}', '{}\x01')", format, pattern, specifier);
  return fmt::format(
      R"sql((x, format) AS CASE
        WHEN regexp_matches(regexp_replace({0}, '[A-Za-z]\x01', '', 'g'), '[A-Za-z0-9"]') OR contains(format, 'SSSS')
        THEN error('to_char has no pattern for a part of ''' || format || '''; strftime formats times, and format numbers')
        ELSE strftime(as_time(x), replace({0}, chr(1), '')) END)sql",
      format);
}

/// An overload for each number of arguments, which come in groups of `group` after those of `first`. The first of a
/// pair is a name.
std::string write_overloads(std::string_view first, int group, int groups_max, std::string_view body) {
  std::string out;
  std::string names;
  std::string values;
  for (int count = 1; count <= group * groups_max; ++count) {
    names += fmt::format("{}a{}", count == 1 ? "" : ", ", count);
    values += fmt::format("{}a{}{}", count == 1 ? "" : ", ", count, count % group != 0 ? "::VARCHAR" : "");
    if (count % group != 0) continue;
    out +=
        fmt::format("{}({}{}) AS {}", out.empty() ? "" : ", ", first, names, fmt::format(fmt::runtime(body), values));
  }
  return out;
}

std::vector<std::pair<std::string_view, std::string>> list_postgres_macros() {
  // A JSON pointer takes a number both as a name and as an index, as PostgreSQL's paths do.
  constexpr std::string_view pointer =
      "'/' || array_to_string(list_transform([{0}]::VARCHAR[], lambda k: replace(replace(k, '~', '~0'), '/', '~1')), "
      "'/')";
  return {{"to_char", write_to_char()},
          {"date_bin", R"sql((stride, x, origin) AS as_time(x) - to_microseconds(
          ((epoch_us(as_time(x)) - epoch_us(cast_to_type(origin, as_time(x)))) % epoch_us(stride::INTERVAL)
           + epoch_us(stride::INTERVAL)) % CASE WHEN epoch_us(stride::INTERVAL) > 0
             AND year(stride::INTERVAL) = 0 AND month(stride::INTERVAL) = 0 THEN epoch_us(stride::INTERVAL)
             ELSE error('date_bin needs a positive interval without months; time_bucket takes months') END))sql"},
          {"initcap", R"sql((x) AS array_to_string(list_transform(regexp_extract_all(x, '[\pL\pN]+|[^\pL\pN]+'),
          lambda moldau_word: upper(left(moldau_word, 1)) || lower(substr(moldau_word, 2))), ''))sql"},
          {"to_jsonb", "(x) AS to_json(x)"},
          {"jsonb_array_length", "(x) AS json_array_length(x::JSON)::INTEGER"},
          {"jsonb_typeof", R"sql((x) AS CASE json_type(x::JSON) WHEN 'VARCHAR' THEN 'string' WHEN 'BIGINT' THEN 'number'
          WHEN 'UBIGINT' THEN 'number' WHEN 'DOUBLE' THEN 'number' ELSE lower(json_type(x::JSON)) END)sql"},
          {"jsonb_exists",
           "(x, name) AS list_contains(if(json_type(x::JSON) = 'OBJECT', json_keys(x::JSON), "
           "json_extract_string(x::JSON, '$[*]')), name)"},
          {"jsonb_object_keys", "(x) AS unnest(json_keys(x::JSON))"},
          {"jsonb_array_elements", "(x) AS unnest(json_extract(x::JSON, '$[*]'))"},
          {"jsonb_array_elements_text", "(x) AS unnest(json_extract_string(x::JSON, '$[*]'))"},
          {"jsonb_extract_path", write_overloads("x, ", 1, 4, fmt::format("json_extract(x::JSON, {})", pointer))},
          {"jsonb_extract_path_text",
           write_overloads("x, ", 1, 4, fmt::format("json_extract_string(x::JSON, {})", pointer))},
          {"jsonb_build_object", write_overloads("", 2, 8, "json_object({})")},
          {"jsonb_build_array", write_overloads("", 1, 8, "json_array({})")}};
}

}  // namespace

void define_postgres_macros(duckdb_v2_connection_handle connection,
                            const std::function<bool(std::string_view name)>& is_wanted) {
  static const auto all = list_postgres_macros();
  for (const auto& [name, definition] : all) {
    if (is_wanted(name))
      execute_statement(connection, fmt::format("CREATE TEMP MACRO IF NOT EXISTS {}{}", name, definition));
  }
}

}  // namespace moldau::sql::duck
