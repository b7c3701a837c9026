#include "sql/engine/macros.hpp"

#include <fmt/format.h>

#include <string>

#include "sql/engine/markers.hpp"
#include "sql/engine/statements.hpp"

namespace moldau::sql::duck {

void define_macros(duckdb_v2_connection_handle connection) {
  // The marker keeps the quotes, also if a view has this macro and is planned again.
  execute_statement(connection, fmt::format("CREATE OR REPLACE TEMP MACRO moldau_json_source(x) AS ({})::VARCHAR",
                                            make_marker(cast_marker, "x")));
  static constexpr const char* definitions[] = {
      // A plain cast would read `01/02/03` as a day in the year 1. The second one takes the forms of Python's logs, Go
      // and Java.
      R"sql(moldau_try_time(x) AS CASE WHEN x LIKE '____-__-__%' THEN coalesce(TRY_CAST(x AS TIMESTAMPTZ), TRY_CAST(
          regexp_replace(replace(x, ',', '.'), ' ?(Z|[-+]\d\d:?\d\d)( \w+|\[.*\])?$', '\1') AS TIMESTAMPTZ)) END)sql",
      R"sql(as_time(x VARCHAR) AS CASE WHEN x <> '' THEN coalesce(moldau_try_time(x),
          error('"' || left(x, 100) || '" is used as a time, but isn''t one in ISO 8601; '
                || 'convert the column with strptime, or with TRY(name::TIMESTAMPTZ)')) END,
        (x) AS x)sql",
      // The same without `error`, which DuckDB refuses in the order of a window with a `RANGE`.
      R"sql(moldau_frame_time(x) AS CASE WHEN x <> '' THEN coalesce(moldau_try_time(x),
          ('not ISO 8601: ' || left(x, 100))::TIMESTAMPTZ) END)sql",
      "moldau_frame_error(message) AS message::INTEGER::VARCHAR",
      // Text in the order of its time, down to the last digit. Other text stays as it is.
      R"sql(moldau_time_key(x) AS CASE WHEN x LIKE '____-__-__%' THEN coalesce(
          strftime(make_timestamp(epoch_us(moldau_try_time(x))), '%Y-%m-%d %H:%M:%S.%f')
          || rtrim(regexp_extract(x, '[.,]\d{6}(\d+)', 1), '0'), x) ELSE x END)sql",
      // DuckDB's `->>` would round the numbers in an object.
      R"sql(moldau_json_text(x) AS CASE WHEN starts_with(moldau_json_source(x), '"') THEN x ->> '$'
          ELSE nullif(moldau_json_source(x), 'null') END)sql",
      // Numbers by their value, and then text. The decimal tells large integers apart. The key is bytes, because some
      // of
      // the optimiser's operators refuse a structure, such as the `BETWEEN` that it makes of two bounds.
      R"sql(moldau_scalar_key(x) AS CASE WHEN x IS NOT NULL THEN create_sort_key(
          coalesce(TRY_CAST(x AS DOUBLE), 'inf'::DOUBLE), 'ASC NULLS LAST',
          coalesce(TRY_CAST(x AS DECIMAL(38,9)), 0), 'ASC NULLS LAST',
          if(TRY_CAST(x AS DOUBLE) IS NULL, moldau_time_key(x), ''), 'ASC NULLS LAST') END)sql",
      // The same order for text that may as well be a name, such as `Nan`. The key is text, which a view can index.
      R"sql(moldau_is_number(x) AS regexp_full_match(x, '-?\d+(\.\d+)?([eE][-+]?\d\d?\d?)?'))sql",
      R"sql(moldau_text_key(x) AS CASE WHEN moldau_is_number(x) THEN chr(2) || hex(create_sort_key(
          TRY_CAST(x AS DOUBLE), 'ASC NULLS LAST', TRY_CAST(x AS DECIMAL(38,9)), 'ASC NULLS LAST'))
          ELSE moldau_time_key(x) END)sql",
      // `x` in the form that can be compared with `other`. Every type would match a parameter of the type JSON, but a
      // list matches only its own type.
      R"sql(moldau_convert_json(x, own JSON[], other VARCHAR[]) AS moldau_json_text(x),
        (x, own JSON[], other JSON[]) AS moldau_json_text(x),
        (x, own JSON[], other TIMESTAMPTZ[]) AS as_time(moldau_json_text(x)),
        (x, own JSON[], other DATE[]) AS as_time(moldau_json_text(x)), (x, own, other) AS x)sql",
      R"sql(moldau_convert_text(x, own VARCHAR[], other TIMESTAMPTZ[]) AS as_time(x),
        (x, own VARCHAR[], other DATE[]) AS as_time(x), (x, own, other) AS x)sql",
      "moldau_json_operand(x, other) AS moldau_convert_json(x, [x], [other])",
      "moldau_text_operand(x, other) AS moldau_convert_text(x, [x], [other])",
      // JSON on one line, and as the console shows it. DuckDB escapes only quotes, backslashes and control characters.
      R"sql(moldau_unescaped(x) AS CASE WHEN contains(x, '\') AND json_valid(x)
          THEN replace(replace(json(x)::VARCHAR, '\"', '"'), '\\', '\') END)sql",
      R"sql(moldau_indented(x) AS CASE WHEN json_valid(x) THEN json_pretty(x) END)sql",
      R"sql(moldau_compact(x) AS CASE WHEN json_valid(x) THEN json(x)::VARCHAR END)sql",
  };
  for (const char* const definition : definitions)
    execute_statement(connection, std::string("CREATE OR REPLACE TEMP MACRO ") + definition);
}

}  // namespace moldau::sql::duck
